using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Releases;

/// <summary>Today's program notices and repairs damage by the files that <c>scripts/record-repair.sh</c> has recorded.</summary>
public sealed class ReleasedRepairTests
{
    private const string Cluster = "/var/lib/coreutil/cluster";

    public static TheoryData<string> Releases => ReleasedData.Since("0.7.0");

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task The_spare_copy_brings_a_key_back_and_the_manifest_reveals_a_changed_file(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        await using var host = await BootAsync(data);

        // The file keeps its length, so only its checksum tells.
        await host.TypeAsync($"""
            cp -R /mnt/root/. /
            rm {Cluster}/authority.pem
            sed -i s/upload/damage/ /var/cache/fleet/tree-*/files/pages/*
            ./coreutil setup
            """);

        await host.ShellAsync($"cmp /mnt/root{Cluster}/authority.pem {Cluster}/authority.pem");
        await host.UntilAsync("fleetctl exec notes grep -x 'from the upload' index");
        Assert.Equal("in the directory\n", await host.ShellAsync("cat /var/lib/notes/note"));
    }

    /// <summary>No fleetd runs, because it would write the guard again.</summary>
    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_loaded_unit_starts_only_when_its_guard_finds_its_data(string release)
    {
        using var data = await ReleasedData.UnpackAsync(release);
        await using var host = await BootAsync(data);
        await host.TypeAsync("""
            cp -R /mnt/root/. /
            install -D coreutil /opt/bin/coreutil
            cp /mnt/notes.service /run/systemd/system
            mv /var/lib/notes away
            """);

        await host.TypeAsync("! systemctl start notes");
        await host.UntilAsync("journalctl -u notes | grep '/var/lib/notes had files'");

        await host.TypeAsync("mv -T away /var/lib/notes; systemctl start notes");
    }

    /// <summary>The host has the ID of the recorded machine, and the record in /mnt.</summary>
    private static Task<NspawnHost> BootAsync(ReleasedData data)
    {
        NspawnHost.SkipUnlessPossible();
        string[] binds = [$"{Published.Binary}:/root/coreutil", $"{data["repair"]}:/mnt"];
        return NspawnHost.StartAsync(data["host"], PrepareAsync, runsDocker: true, binds: binds);

        Task PrepareAsync(string upper) => Published.ShellAsync($"""
            cp {data["repair/root/etc/machine-id"]} {upper}/etc
            mkdir -p {upper}/usr/bin
            ln -s /root/coreutil {upper}/usr/bin/fleetctl
            """);
    }
}
