namespace Coreutil.FunctionalTests.Fleet;

/// <summary>How tests start Chromium: hidden from the host's networks, for the reason in without-netlink.py.</summary>
internal static class Chromium
{
    /// <summary>Debian's Python, because it has the module seccomp.</summary>
    public const string Launcher = "/usr/bin/python3";

    /// <summary>The arguments of <see cref="Launcher"/> that precede Chromium's own. Skips the test if a package is missing.</summary>
    public static string[] FindLauncherArguments()
    {
        string? chromium = new[] { "/usr/bin/chromium", "/usr/bin/google-chrome" }.FirstOrDefault(File.Exists);
        Assert.SkipWhen(chromium is null, "no chromium is installed here, and apt-get could not bring it");
        Assert.SkipUnless(HasSeccomp(), "Debian's python3-seccomp is not installed");
        return [$"{Published.Root}/tests/Coreutil.FunctionalTests/Fleet/without-netlink.py", chromium!];
    }

    private static bool HasSeccomp()
    {
        var modules = new DirectoryInfo("/usr/lib/python3/dist-packages");
        return modules.Exists && modules.EnumerateFiles("seccomp.*.so").Any();
    }
}
