using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Documents;

/// <summary>The host "laptop" of a reader of examples/vagrant. It also serves the images of the machines, as Docker's mirror.</summary>
internal static class Workstation
{
    public const string Nginx = "nginx:1.28-alpine";
    public const string ImportNginx = """docker import -c 'EXPOSE 80' -c 'CMD ["nginx", "-g", "daemon off;"]' /nginx.tar""";

    /// <summary>A command for a machine. It leaves the image only in the mirror, so the units have to pull it.</summary>
    public const string PushNginx = $"{ImportNginx} {MirroredNginx} && docker push {MirroredNginx} && docker rmi {MirroredNginx}";

    private const string MirroredNginx = $"172.17.8.1:5000/library/{Nginx}";

    private static readonly string _files = Path.Combine(Published.Root, "tests", "Coreutil.FunctionalTests", "Documents");

    /// <summary>Returns the binds that both the workstation and the machines need.</summary>
    public static async Task<string[]> SharedFilesAsync(HostNetwork network)
    {
        Assert.SkipUnless(File.Exists("/bin/busybox"), "busybox is missing: install busybox-static");
        return [$"{_files}:/test", "/bin/busybox:/usr/bin/busybox", await PackImageAsync(network, "nginx")];
    }

    public static async Task<NspawnHost> BootAsync(HostNetwork network, string[] binds)
    {
        string[] checkout =
            [$"{await Published.Release}:/release", $"{Published.Root}/examples:/examples", $"{Published.Binary}:/usr/bin/coreutil"];
        var laptop = await network.BootAsync(1, "laptop", [.. binds, .. checkout]);
        await laptop.ShellAsync("/test/like-workstation");
        return laptop;
    }

    /// <summary>Packs a program of this machine as an image, and returns the bind that shows it to a host as /PROGRAM.tar.</summary>
    public static async Task<string> PackImageAsync(HostNetwork network, string program)
    {
        var search = await Published.RunAsync("/bin/bash", ["-c", $"PATH=$PATH:/usr/sbin command -v {program}"]);
        Assert.SkipUnless(search.ExitCode == 0, $"{program} is not installed");
        string archive = network.Directory[$"{program}.tar"];
        await Published.ShellAsync($"{_files}/pack-image {program} >{archive}; chmod a+r {archive}", TimeSpan.FromMinutes(3));
        return $"{archive}:/{program}.tar";
    }
}
