project('haven', 'c',
        version: '0.7.0',
        license: 'GPL-2.0-or-later',
        meson_version: '>=0.63',
        # gnu2x is C23 with GNU extensions. Debian 12's Meson does not know the name gnu23.
        default_options: ['c_std=gnu2x', 'warning_level=2', 'buildtype=debugoptimized', 'b_ndebug=false', 'b_pie=true'])

cc = meson.get_compiler('c')
if cc.version().version_compare(cc.get_id() == 'clang' ? '<22' : '<16')
  error('haven requires GCC 16, Clang 22 or a later version, but the compiler is @0@ @1@. '.format(cc.get_id(), cc.version()) +
        'Install one, for example with "make deps", and remove the build directory. The variable CC selects a compiler.')
endif
hardening = ['-D_GNU_SOURCE', '-fstack-protector-strong', '-fstack-clash-protection',
             '-fcf-protection', '-Wshadow', '-Wstrict-prototypes', '-Wmissing-prototypes', '-Wpointer-arith',
             '-Wvla', '-Wformat=2', '-Wno-unused-parameter', '-Wno-missing-field-initializers']
# Otherwise, GCC's {0} clears only the first member of a union. Clang clears all of it.
hardening += '-fzero-init-padding-bits=all'
if get_option('b_sanitize') != 'none'
  # Fortified calls would hide errors from the sanitizers.
  hardening += ['-U_FORTIFY_SOURCE', '-D_FORTIFY_SOURCE=0']
  # By default, UBSan prints its report and lets the program succeed.
  add_project_arguments('-fno-sanitize-recover=all', language: 'c')
elif cc.get_define('_FORTIFY_SOURCE', args: get_option('c_args') + '-O2') == '' and get_option('optimization') != '0'
  # Ubuntu's compiler and distributions' packaging flags choose a level themselves
  hardening += '-D_FORTIFY_SOURCE=3'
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
curl = dependency('libcurl', version: '>=7.87')
openssl = dependency('openssl')
libcrypto = dependency('libcrypto')
cares = dependency('libcares')
pcre2 = dependency('libpcre2-8')
pq = dependency('libpq', required: get_option('postgresql'))
mariadb = dependency('libmariadb', required: get_option('mysql'))
systemd = dependency('libsystemd')
bpf = dependency('libbpf')
cc.has_header('uthash.h', required: true)
nftables = dependency('libnftables', required: get_option('nft'))
sqlite = dependency('sqlite3', required: get_option('mirror'))
xxhash = dependency('libxxhash', required: get_option('mirror'))
zstd = dependency('libzstd', required: get_option('mirror'))
if get_option('tests')
  cmocka = dependency('cmocka')
  pytest = find_program('pytest-3', 'pytest')
endif

# Programs know their release, because those of different releases do not work together.
release = '-DHAVEN_VERSION="@0@"'.format(meson.project_version())
libexecdir = get_option('prefix') / get_option('libexecdir') / 'haven'
inc = include_directories('src')
fs = import('fs')
# With sanitizers and without optimization, tests of large files and large clusters would take minutes.
optimize_sanitized = get_option('b_sanitize') != 'none' and get_option('optimization') == '0' ? ['-O1'] : []
sanitizer_hooks = get_option('b_sanitize') != 'none' and get_option('tests') ? files('tests/lab/sanitizer.c') : []

subdir('src')
subdir('bin')
subdir('tests/lab')
subdir('man')
subdir('packaging')
install_subdir('docs', strip_directory: true, exclude_directories: 'examples/applications/__pycache__',
               install_dir: get_option('datadir') / 'doc/haven', install_tag: 'doc')
if get_option('tests')
  subdir('sim')
  subdir('tests/unit')
  subdir('tests/fuzz')
  subdir('bench')
endif
