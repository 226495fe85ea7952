"""A web server and a keepalived configuration, for the tests of migrations to haven."""

PAGE = """
import socketserver, sys
class Page(socketserver.StreamRequestHandler):
    def handle(self):
        while self.rfile.readline().strip():
            pass
        self.wfile.write(b"HTTP/1.0 200 OK\\r\\n\\r\\nPage of " + sys.argv[1].encode())
class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address, daemon_threads, request_queue_size = True, True, 64
Server(("", 80), Page).serve_forever()
"""
VIP = "10.77.0.111"
KEEPALIVED = """vrrp_instance VI_1 {
    state MASTER
    interface front
    virtual_router_id 51
    priority 100
    advert_int 1
    unicast_src_ip %(own)s
    unicast_peer {
        %(one)s
    }
    virtual_ipaddress {
        %(vip)s/24 dev front
    }
}
virtual_server %(vip)s 80 {
    delay_loop 1
    lb_algo wrr
    lb_kind DR
    persistence_timeout 50
    protocol TCP
    real_server %(one)s 80 {
        weight 1
        TCP_CHECK {
            connect_timeout 3
        }
    }
    real_server %(two)s 80 {
        weight 3
        HTTP_GET {
            url {
                path /
                status_code 200
            }
            connect_timeout 3
        }
    }
}
"""
