subdir('heartbeat')
subdir('address')
subdir('cloud')
subdir('bgp')
