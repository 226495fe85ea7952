project('haven', 'c',
        version: '0.3.0',
        license: 'GPL-2.0-or-later',
        meson_version: '>=0.63',
        default_options: ['c_std=gnu17', 'warning_level=2', 'buildtype=debugoptimized', 'b_ndebug=false', 'b_pie=true'])

cc = meson.get_compiler('c')
hardening = ['-D_GNU_SOURCE', '-fstack-protector-strong', '-fstack-clash-protection',
             '-fcf-protection', '-Wshadow', '-Wstrict-prototypes', '-Wmissing-prototypes', '-Wpointer-arith',
             '-Wvla', '-Wformat=2', '-Wno-unused-parameter', '-Wno-missing-field-initializers']
if get_option('b_sanitize') != 'none'
  # fortified calls hide from the sanitizers what they are to see
  hardening += ['-U_FORTIFY_SOURCE', '-D_FORTIFY_SOURCE=0']
elif cc.get_define('_FORTIFY_SOURCE', args: get_option('c_args') + '-O2') == '' and get_option('optimization') != '0'
  # Ubuntu's compiler and distributions' packaging flags choose a level themselves
  hardening += '-D_FORTIFY_SOURCE=2'
endif
add_project_arguments(cc.get_supported_arguments(hardening), language: 'c')
if get_option('fuzz')
  add_project_arguments('-fsanitize=fuzzer-no-link',
                        '-fsanitize-coverage-ignorelist=' + meson.current_source_dir() / 'tests/fuzz/not-fuzzed', language: 'c')
endif
add_project_link_arguments(cc.get_supported_link_arguments('-Wl,-z,relro,-z,now', '-Wl,-z,noexecstack'),
                           language: 'c')

uv = dependency('libuv')
sodium = dependency('libsodium')
mnl = dependency('libmnl')
jansson = dependency('jansson')
curl = dependency('libcurl')
openssl = dependency('openssl')
libcrypto = dependency('libcrypto')
cares = dependency('libcares')
pcre2 = dependency('libpcre2-8')
pq = dependency('libpq', required: get_option('postgresql'))
mariadb = dependency('libmariadb', required: get_option('mysql'))
systemd = dependency('libsystemd')
bpf = dependency('libbpf')
nftables = dependency('libnftables', required: get_option('nft'))
sqlite = dependency('sqlite3', required: get_option('mirror'))
xxhash = dependency('libxxhash', required: get_option('mirror'))
zstd = dependency('libzstd', required: get_option('mirror'))
if get_option('tests')
  cmocka = dependency('cmocka')
  pytest = find_program('pytest-3', 'pytest')
endif

# What tells a program its release: those of two releases do not work together.
release = '-DHAVEN_VERSION="@0@"'.format(meson.project_version())
libexecdir = get_option('prefix') / get_option('libexecdir') / 'haven'
inc = include_directories('src')
# With sanitizers and not optimised, what reads large files and governs large clusters would take minutes.
lively = get_option('b_sanitize') != 'none' and get_option('optimization') == '0' ? ['-O1'] : []

# One folder, one room, one static library; dependencies run downwards in this list only.
rooms = ['src/base', 'src/base/problem', 'src/cluster', 'src/resource/types', 'src/config', 'src/net/heartbeat', 'src/base/child', 'src/net/address', 'src/net/cloud', 'src/net/bgp', 'src/resource/database', 'src/resource/agent', 'src/resource/mount', 'src/resource/mirror', 'src/resource/gluster', 'src/resource/nfs', 'src/monitor/check',
         'src/resource/director', 'src/resource', 'src/monitor/watch', 'src/monitor/alert', 'src/quorum/disk', 'src/quorum/pill', 'src/quorum/fence', 'src/api', 'src/api/library', 'src/state', 'src/tools/web',
         'src/tools/import', 'src/tools/admin', 'src/tools/cli', 'tests/lab', 'man', 'packaging']
if get_option('tests')
  rooms += ['sim', 'tests/unit/base', 'tests/unit/base/problem', 'tests/unit/cluster', 'tests/unit/config', 'tests/unit/net/heartbeat', 'tests/unit/net/address',
            'tests/unit/resource/engine', 'tests/unit/resource/agent', 'tests/unit/resource/mount', 'tests/unit/resource/nfs', 'tests/unit/resource/gluster', 'tests/unit/resource/mirror', 'tests/unit/resource/database', 'tests/unit/monitor/check', 'tests/unit/monitor/watch', 'tests/unit/monitor/alert', 'tests/unit/resource/director',
            'tests/unit/net/bgp', 'tests/unit/base/child', 'tests/unit/net/cloud', 'tests/unit/quorum/disk', 'tests/unit/tools/import', 'tests/unit/quorum/fence', 'tests/unit/tools/admin', 'tests/unit/api', 'tests/unit/state', 'tests/unit/daemon/core', 'tests/unit/packaging', 'tests/fuzz', 'tests/guest', 'tests/fresh', 'tests', 'bench']
endif
fs = import('fs')
foreach room : rooms
  if fs.exists(room / 'meson.build')
    subdir(room)
  endif
endforeach
