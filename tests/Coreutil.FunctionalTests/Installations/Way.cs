namespace Coreutil.FunctionalTests.Installations;

/// <summary>A way in which coreutil comes to a host.</summary>
public enum Way
{
    OneFile,
    OneFileBesideReadOnlyUsr,
    Extension,
    Archive,
    Debian,
    Node,
}

internal static class Ways
{
    /// <summary>As on Flatcar, /usr has an etcdctl that does not know the commands of etcd 2.</summary>
    public const string ProtectUsr = """
        cp /usr/bin/false /usr/bin/etcdctl
        cat >/etc/systemd/system/usr.service <<'UNIT'
        [Unit]
        DefaultDependencies=no
        Before=systemd-sysext.service sysinit.target
        [Service]
        Type=oneshot
        ExecStart=mount --rbind -o ro /usr /usr
        [Install]
        WantedBy=sysinit.target
        UNIT
        systemctl enable -q --now usr
        """;

    /// <summary>Returns the commands of the manual that bring the files of /release to a host. They start no service.</summary>
    public static string Install(this Way way) => way switch
    {
        Way.Archive => "/release/install.sh /release",
        Way.Debian => "rm -rf /var/lib/extensions/coreutil; systemd-sysext refresh; dpkg --install /release/*.deb",
        Way.Extension => """
            mkdir -p /var/lib/extensions/coreutil
            (umask 077; tar -xzf /release/*-x64.tar.gz -C /var/lib/extensions/coreutil)
            systemd-sysext refresh
            """,
        _ => "install -D /release/coreutil-*-linux-x64 /opt/bin/coreutil",
    };

    /// <summary>The path of the program after <see cref="Install"/>.</summary>
    public static string Program(this Way way) =>
        way is Way.Archive or Way.Debian or Way.Extension ? "/usr/bin/coreutil" : "/opt/bin/coreutil";
}
