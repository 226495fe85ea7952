# The RPM packages of haven, for Fedora and for RHEL with the CRB and EPEL repositories. See docs/packages.md.

# The modules below libexec are private to haven.
%global preload_dir /usr/lib/haven
%global __provides_exclude_from ^(%{_libexecdir}/haven|%{preload_dir})/
%global firewalld_services %{_prefix}/lib/firewalld/services

Name:           haven
Version:        0.7.0
Release:        1%{?dist}
Summary:        High availability for services on two or more servers
License:        GPL-2.0-or-later
Source0:        haven-%{version}.tar.gz

BuildRequires:  clang
BuildRequires:  gcc
BuildRequires:  (gcc >= 16 or clang >= 22)
BuildRequires:  glibc-static
BuildRequires:  meson >= 0.63
BuildRequires:  pkgconfig(expat)
BuildRequires:  pkgconfig(gnutls)
BuildRequires:  pkgconfig(jansson)
BuildRequires:  pkgconfig(libbpf)
BuildRequires:  pkgconfig(libcares)
BuildRequires:  pkgconfig(libcrypt)
BuildRequires:  pkgconfig(libcrypto)
BuildRequires:  pkgconfig(libcurl) >= 7.87
BuildRequires:  pkgconfig(libmariadb)
BuildRequires:  pkgconfig(libmicrohttpd)
BuildRequires:  pkgconfig(libmnl)
BuildRequires:  pkgconfig(libnftables)
BuildRequires:  pkgconfig(libpcre2-8)
BuildRequires:  pkgconfig(libpq)
BuildRequires:  pkgconfig(libsodium)
BuildRequires:  pkgconfig(libsystemd)
BuildRequires:  pkgconfig(libuv)
BuildRequires:  pkgconfig(libxxhash)
BuildRequires:  pkgconfig(libzstd)
BuildRequires:  pkgconfig(openssl)
BuildRequires:  pkgconfig(sqlite3)
BuildRequires:  scdoc
BuildRequires:  systemd-rpm-macros
BuildRequires:  uthash-devel

Requires:       haven-common%{?_isa} = %{version}-%{release}
Requires:       haven-mirror%{?_isa} = %{version}-%{release}
Recommends:     nftables

%description
haven keeps a service available when its server fails. The nodes exchange
heartbeats. When the active node stops responding, another node takes over the
virtual IP and starts the service. Install this package on each cluster node.

%package common
Summary:        Command line tool and manuals of haven
Suggests:       expat
Suggests:       m4

%description common
This package contains the command that shows the state of a haven cluster,
controls it and validates its configuration.

%package mirror
Summary:        File mirroring for haven

%description mirror
This package replicates a directory from the active node of a group to other
servers. Install it alone on a server that receives mirrored files but is not
a cluster node.

%package witness
Summary:        Quorum tiebreaker for haven
Requires:       haven-common%{?_isa} = %{version}-%{release}

%description witness
A witness on a third machine casts the deciding vote when two nodes lose
contact, which prevents split brain. It can serve many clusters.

%package ldirectord
Summary:        Replacement for ldirectord
Requires:       haven%{?_isa} = %{version}-%{release}

%description ldirectord
This package accepts the configuration files and the command line of
ldirectord, and configures the kernel's IPVS load balancer.

%package libs
Summary:        Shared library of haven

%description libs
This library tells an application whether a group is active on the local node.

%package devel
Summary:        Development files for haven's library
Requires:       haven-libs%{?_isa} = %{version}-%{release}

%description devel
This package contains the files needed to build programs that use the library.

%prep
%autosetup

%build
%set_build_flags
# The macro above sets CC to gcc, whatever its version.
export CC="$(CC= packaging/compiler)"
meson setup rpm-build --buildtype=plain --auto-features=enabled -Dtests=false \
    --prefix=%{_prefix} --sbindir=%{_sbindir} --libdir=%{_libdir} --libexecdir=%{_libexecdir} \
    -Dsystemd-units=%{_unitdir}
meson compile -C rpm-build -j %{_smp_build_ncpus}

%install
meson install -C rpm-build --no-rebuild --destdir %{buildroot}

%post
%systemd_post havend.service

%preun
# The resources of a detached node are still running, and only havend can stop them.
if [ "$1" -eq 0 ] && [ -e /run/haven/detached ]; then
    echo "cannot remove haven: this node is detached, and its groups are still running; run 'systemctl start havend', then try again" >&2
    exit 1
fi
# The last node of a pair goes back to one server. havend is still running.
if [ "$1" -eq 0 ]; then
    %{_sbindir}/haven teardown --if-last --yes || exit 1
fi
# Without haven, the directories of a volume would be empty.
for marker in /var/lib/haven-data/*/volume-in-use; do
    if [ "$1" -eq 0 ] && [ -e "$marker" ]; then
        echo "cannot remove haven: a volume holds data; run 'haven teardown' on the server that is to keep the data, or delete $marker if this node no longer needs the data" >&2
        exit 1
    fi
done
%systemd_preun havend.service
if [ "$1" -eq 0 ]; then
    %{_libexecdir}/haven/haven-standalone
fi

%postun
%systemd_postun havend.service
if [ "$1" -eq 0 ]; then
    nft delete table inet haven 2>/dev/null || :
fi

%posttrans
%{_libexecdir}/haven/haven-unit refresh || :
# "systemctl restart" would move the groups away. "haven restart" replaces havend in place.
if [ -S /run/haven/haven.sock ]; then
    %{_sbindir}/haven restart || echo "the previous havend is still running; run 'haven restart' to complete the upgrade" >&2
fi

%post mirror
%systemd_post haven-mirror.service

%preun mirror
%systemd_preun haven-mirror.service

%postun mirror
%systemd_postun_with_restart haven-mirror.service

%post witness
%systemd_post haven-witness.service

%preun witness
%systemd_preun haven-witness.service

%postun witness
%systemd_postun_with_restart haven-witness.service

%files
%{_sbindir}/haven-replay-binlog
%{_sbindir}/havend
%{_libexecdir}/haven/haven-*
%exclude %{_libexecdir}/haven/haven-join
%exclude %{_libexecdir}/haven/haven-mirror
%exclude %{_libexecdir}/haven/haven-witness
%dir %{preload_dir}
%{preload_dir}/haven-preload-mysql.so
%{_unitdir}/havend.service
%{_sysconfdir}/needrestart/restart.d/*
%{firewalld_services}/haven.xml
%{firewalld_services}/haven-web.xml

%files common
%dir %{_libexecdir}/haven
%{_libexecdir}/haven/haven-join
%license COPYING
%doc README.md
%{_datadir}/doc/haven
%dir %{_sysconfdir}/haven
%{_sbindir}/haven
%{_datadir}/bash-completion/completions/haven
%{_datadir}/zsh/site-functions/_haven
%{_mandir}/man[578]/haven*

%files mirror
%license COPYING
%dir %{_libexecdir}/haven
%{_libexecdir}/haven/haven-mirror
%{_unitdir}/haven-mirror-recover.service
%{_unitdir}/haven-mirror.service
%{_rpmmacrodir}/macros.haven
%{firewalld_services}/haven-mirror.xml

%files witness
%dir %{_libexecdir}/haven
%{_libexecdir}/haven/haven-witness
%{_unitdir}/haven-witness.service
%{firewalld_services}/haven-witness.xml

%files ldirectord
%{_sbindir}/haven-ldirectord

%files libs
%license COPYING
%{_libdir}/libhaven.so.1*

%files devel
%{_includedir}/haven.h
%{_libdir}/libhaven.so
%{_libdir}/pkgconfig/libhaven.pc

%changelog
* Sun Jan 10 2027 The haven maintainers <maintainers@haven.example.org> - 0.7.0-1
- New upstream release

* Mon Jan 04 2027 The haven maintainers <maintainers@haven.example.org> - 0.6.0-1
- New upstream release

* Sat Jan 02 2027 The haven maintainers <maintainers@haven.example.org> - 0.5.0-1
- New upstream release

* Wed Dec 30 2026 The haven maintainers <maintainers@haven.example.org> - 0.4.0-1
- New upstream release

* Mon Dec 28 2026 The haven maintainers <maintainers@haven.example.org> - 0.3.0-1
- First RPM packages
