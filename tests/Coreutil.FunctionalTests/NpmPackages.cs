namespace Coreutil.FunctionalTests;

/// <summary>Installs packages into the output directory, once. Their scripts are not executed.</summary>
internal static class NpmPackages
{
    /// <summary>Returns the directory for <c>NODE_PATH</c>. Each list has its own, because tests run at the same time.</summary>
    public static async Task<string> InstallAsync(params string[] packages)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/node") && File.Exists("/usr/bin/npm"), "node and npm are not installed here");
        string prefix = Directory.CreateDirectory(Path.Combine(Published.Root, "out", "npm", packages[0].Replace('@', '-'))).FullName;
        if (!File.Exists(Path.Combine(prefix, "package-lock.json")))
        {
            string[] arguments = ["install", "--prefix", prefix, "--ignore-scripts", "--no-audit", "--no-fund", .. packages];
            var installed = await Published.RunAsync("npm", arguments, TimeSpan.FromMinutes(3));
            Assert.SkipUnless(installed.ExitCode == 0, $"npm could not bring {packages[0]}: {installed.Error}");
        }

        return Path.Combine(prefix, "node_modules");
    }
}
