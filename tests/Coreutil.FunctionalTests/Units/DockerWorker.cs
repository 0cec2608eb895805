namespace Coreutil.FunctionalTests.Units;

/// <summary>A member, and a worker whose Docker has the image "box" with BusyBox.</summary>
internal static class DockerWorker
{
    private const string MakeImage = """
        mkdir /image/bin; for name in $(/image/busybox --list); do ln -s /busybox /image/bin/$name; done
        systemctl start docker && tar -C /image -c . | docker import - box
        """;

    public static async Task<(NspawnHost Member, NspawnHost Worker)> StartAsync(HostNetwork network, string optionsOfMember = "")
    {
        Assert.SkipUnless(File.Exists("/bin/busybox"), "busybox is missing: install busybox-static");
        string[] binds = [.. HostNetwork.Installed, "/bin/busybox:/image/busybox"];
        var hosts = await Task.WhenAll(network.BootAsync(1, binds: binds), network.BootAsync(2, binds: binds));
        var (member, worker) = (hosts[0], hosts[1]);
        await Task.WhenAll(hosts.Select(host => host.ShellAsync("coreutil --install /usr/bin")));
        await Task.WhenAll(member.ShellAsync($"coreutil setup {optionsOfMember}"), worker.ShellAsync(MakeImage));
        await worker.ShellAsync((await SetupTests.InviteAsync(member, 1, "--worker"))[0]);
        return (member, worker);
    }
}
