"""`haven check` interprets compose files with the machine's Compose, which is version 1 on Debian 12 and version 2 on Debian 13."""
import collections
import json
import re
import shlex

import compose_project
from compose_pair import CLUSTER, CONFIG

VOLUMES = "/var/lib/docker/volumes/%s/_data"
# Relative paths are in the project's directory, /srv/NAME. A name that ends with a slash is a directory.
Case = collections.namedtuple("Case", "files services replicated compared warnings", defaults=([], [], []))
CASES = {
    "blog": Case({"docker-compose.yml": """version: "3.1"
services:
  web: {image: wordpress, restart: always, ports: ["8080:80"], volumes: ["html:/var/www/html"]}
  db: {image: "mariadb:11", restart: always, volumes: ["db:/var/lib/mysql"], environment: {MARIADB_PASSWORD: "a$$b"}}
volumes: {html: , db: }
"""}, "db web", [VOLUMES % "blog_db", VOLUMES % "blog_html"]),
    "forge": Case({"compose.yaml": """services:
  server:
    image: gitea
    volumes: ["./data/:/data", "/etc/timezone:/etc/timezone:ro", "/etc/localtime:/etc/localtime:ro", "./data/logs:/logs"]
    depends_on: [db]
  db: {image: "postgres:18", volumes: ["/srv/elsewhere/pg:/var/lib/postgresql:z"]}
"""}, "db server", ["data", "/srv/elsewhere/pg"]),
    "photos": Case({"compose.yaml": """services:
  server: {image: "photos:${VERSION:-release}", env_file: [.env, env/server.env], volumes: ["${UPLOADS}:/upload", "models:/cache"]}
  redis: {image: "valkey@sha256:fec42f399876eb6faf9e008570597741c87ff7662a54185593e74b09ce83d177", healthcheck: {test: redis-cli ping}}
volumes: {models: {name: shared-models}}
""", ".env": "UPLOADS=./library\n", "env/server.env": "A=b\n"},
                   "redis server", ["library", VOLUMES % "shared-models"], [".env", "env/server.env"]),
    "edge": Case({"compose.yaml": """services:
  proxy:
    image: traefik
    network_mode: host
    volumes: ["/var/run/docker.sock:/var/run/docker.sock", "./traefik.yml:/traefik.yml", "./rules:/rules:ro", "./acme:/acme"]
  metrics: {image: exporter, volumes: ["/:/host:ro", "/proc:/host/proc:ro", "/sys:/host/sys:ro", "/var/lib/docker:/docker:ro"]}
""", "traefik.yml": "a: b\n", "rules/a.yml": "a: b\n"}, "metrics proxy", ["acme"], ["rules", "traefik.yml"]),
    "built": Case({"compose.yaml": """services:
  migrate: {build: ./app, command: migrate, depends_on: {db: {condition: service_healthy}}}
  app: {build: {context: ./app}, volumes: ["/app/node_modules"], depends_on: {migrate: {condition: service_completed_successfully}}}
  db: {image: postgres, healthcheck: {test: [CMD, pg_isready]}, volumes: ["db:/var/lib/postgresql/data"]}
volumes: {db: }
""", "app/Dockerfile": "FROM scratch\n"}, "app db migrate", [VOLUMES % "built_db"], [], ["anonymous volume app:/app/node_modules"]),
    "profiles": Case({"compose.yaml": """services:
  app: {image: app}
  search: {image: search, profiles: [search], volumes: ["index:/index"]}
  debug: {image: debug, profiles: [debug], volumes: ["./dumps:/dumps"]}
  spare: {image: app, deploy: {replicas: 0}}
volumes: {index: }
""", ".env": "COMPOSE_PROFILES=search\n"}, "app search", [VOLUMES % "profiles_index"], [".env"]),
    "long": Case({"compose.yaml": """services:
  app:
    image: app
    volumes:
      - {type: bind, source: ./my data, target: /data}
      - {type: bind, source: ./static, target: /static, read_only: true}
      - {type: volume, source: state, target: /state, volume: {nocopy: true}}
      - {type: tmpfs, target: /tmp}
volumes: {state: }
""", "static/a": "a\n"}, "app", ["my data", VOLUMES % "long_state"], ["static"]),
    "secrets": Case({"compose.yaml": """services:
  app: {image: app, secrets: [password, {source: key, target: tls.key}], networks: [default, proxy]}
secrets: {password: {file: ./secrets/password}, key: {file: /srv/elsewhere/key}}
networks: {proxy: {external: true}}
""", "secrets/password": "a\n", "/srv/elsewhere/key": "a\n"}, "app", [], ["secrets/password", "/srv/elsewhere/key"]),
    "drivers": Case({"compose.yaml": """services:
  app: {image: app, volumes: ["old:/old", "bound:/bound", "nas:/nas"]}
volumes:
  old: {external: true}
  bound: {driver: local, driver_opts: {type: none, o: bind, device: /srv/elsewhere/bound}}
  nas: {driver_opts: {type: nfs, o: "addr=192.168.0.50", device: ":/export"}}
"""}, "app", [VOLUMES % "old", "/srv/elsewhere/bound"]),
    "merged": Case({"docker-compose.yml": """x-defaults: &defaults {restart: unless-stopped, image: app}
services:
  app: {<<: *defaults, volumes: ["./first:/data"]}
  worker: {extends: {file: common/worker.yml, service: worker}}
""",
                    "common/worker.yml": "services: {worker: {image: app, env_file: worker.env, volumes: ['./queue:/queue']}}\n",
                    "common/worker.env": "A=b\n", "docker-compose.override.yml": "services: {app: {volumes: ['./second:/data']}}\n"},
                   "app worker", ["second", "common/queue"], ["common/worker.env", "common/worker.yml", "docker-compose.override.yml"]),
    "source": Case({"compose.yaml": "services:\r\n  app: {image: node, volumes: ['.:/app', 'cache:/cache']}\r\nvolumes: {cache: }\r\n"},
                   "app", [VOLUMES % "source_cache"], [], ["nothing replicates /srv/source; add 'mirror /srv/source { }'"]),
    "renamed": Case({"/srv/Old.Name/compose.yaml": "services: {app: {image: app, volumes: ['data:/data']}}\nvolumes: {data: }\n",
                     "/srv/Old.Name/.env": "COMPOSE_PROJECT_NAME=renamed\n"}, "app", [VOLUMES % "renamed_data"], ["/srv/Old.Name/.env"]),
}


def check(machine, name, file):
    group = "group app { nodes = {web1, web2}  volume app { }  compose %s { file = %s } }\n" % (name, file)
    machine.write(CONFIG, CLUSTER % "" + group)
    done = machine.sh("haven check", check=False)
    return done.stdout, [line for line in done.stderr.splitlines() if "compose " + name in line]


def check_case(machine, name, case):
    def absolute(paths):
        return [path if path.startswith("/") else "/srv/%s/%s" % (name, path) for path in paths]

    for path, text in zip(absolute(case.files), case.files.values()):
        machine.write(path, text)
    file = absolute(case.files)[0]
    output, warnings = check(machine, name, file)
    assert [sorted(found.split()) for found in re.findall("has the services (.*)", output)] == [case.services.split()], (name, warnings)
    assert sorted(re.findall("  replicated: (.*)", output)) == sorted(absolute(case.replicated)), (name, output)
    assert sorted(re.findall("  compared: (.*)", output)) == sorted([file, *absolute(case.compared)]), (name, output)
    assert len(warnings) == len(case.warnings) and all(part in line for part, line in zip(case.warnings, warnings)), (name, warnings)


def check_mistakes(machine):
    assert "Compose calls this project 'blog'" in check(machine, "shop", "/srv/blog/docker-compose.yml")[1][0]
    assert "/srv/blog/compose.yaml does not exist" in check(machine, "blog", "/srv/blog/compose.yaml")[1][0]
    machine.write("/srv/typo/compose.yaml", "services: {app: {imaje: app}}\n")
    assert re.search("Compose rejects .*imaje", check(machine, "typo", "/srv/typo/compose.yaml")[1][0])


def test_check_understands_compose_files(debian):
    machine = debian.add("web1", 1, compose_project.PACKAGES)
    for name, case in CASES.items():
        check_case(machine, name, case)
    check_mistakes(machine)


# Sends one command to a helper, and prints its first report that matches a pattern.
DRIVER = r"""use Socket; use POSIX; $^F = 99; my ($command, $pattern, @words) = @ARGV; alarm 280;
socketpair(my $helper, my $own, AF_UNIX, SOCK_SEQPACKET, 0) or die; fileno($helper) == 3 or die;
if (!fork) { close $own; exec "/usr/libexec/haven/haven-compose", @words; die }
close $helper; send($own, $command, 0);
while (sysread($own, my $report, 65536)) { if ($report =~ /$pattern/) { print $report; exit } } die"""
SMALL = """services: {cache: {image: localhost:5000/redis, command: redis-server, restart: always, volumes: ['./data:/data'],
                            ports: ['5353:53/udp']}}
"""


def check_messages(machine):
    def ask(command, pattern, *words):
        return json.loads(machine.sh(shlex.join(["perl", "-e", DRIVER, command, pattern, *words])).stdout)

    def watch(services, is_current):
        command = ('{"run":7,"is_passive":false,"is_managed":true,"is_current":%s,"keeps_containers":%s,"services":"%s","recheck":0}'
                   % (is_current, is_current, services))
        return ask(command, '"phase":(0.*"services"|[45])', "watch", "shop", "/run/cache", "/srv/shop/compose.yaml")

    def stop():
        report = ask('{"serial":5,"mode":3}', '"running":{}', "guard", "shop", "/run/cache")
        assert report == {"serial": 5, "running": {}, "is_uncertain": False, "killed": ""}

    def image(member, name):
        return machine.sh("docker inspect -f '{{.%s}}' %s" % (member, name)).stdout.removeprefix("sha256:")[:12]

    compose_project.prepare(machine)
    compose_project.import_image(machine, "redis")
    compose_project.write_project(machine, SMALL)
    first, report = image("Id", "localhost:5000/redis"), watch("", "true")
    assert (report["run"], report["phase"], report["services"][10:]) == (7, 0, first), report
    assert report["paths"]["data"] == {"/srv/shop/data": True}
    assert machine.sh("docker inspect -f '{{.HostConfig.RestartPolicy.Name}}' $(docker ps -q)").stdout == "no\n"
    guarded = ask('{"serial":4,"mode":0}', '"udp_ports"', "guard", "shop", "/run/cache")
    (name, cgroup), = guarded["running"].items()
    assert guarded["udp_ports"] == {name: [5353]}
    hung = ('{"run":7,"is_passive":false,"is_managed":true,"is_current":true,"keeps_containers":true,"services":"%s","recheck":0,'
            '"hung":{"cgroup":"%s","why":"a reason","at":9000000000000000}}' % (report["services"], cgroup))
    ask(hung, '"event":"service cache is hung: a reason;', "watch", "shop", "/run/cache", "/srv/shop/compose.yaml")
    stop()
    refusal = watch(report["services"][:10] + "0" * 12, "false")
    assert refusal["phase"] == 5 and "lacks the image" in refusal["text"], refusal
    compose_project.import_image(machine, "redis")
    assert watch(report["services"], "false")["services"] == report["services"]
    assert image("Image", "$(docker ps -q)") == first, "the start has used the recorded image, not the newer one"
    stop()


def test_helpers_keep_their_messages(debian):
    check_messages(debian.add("web1", 1, compose_project.PACKAGES))
