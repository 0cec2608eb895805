namespace Coreutil.FunctionalTests.Etcd;

/// <summary>node-etcd from npm, a v2 client by another project, runs its own calls (node-etcd.js).</summary>
public sealed class NodeClientTests : IDisposable
{
    private const string Package = "node-etcd@7.0.0";
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_foreign_client_library_finds_all_functions_that_it_uses()
    {
        string modules = await NpmPackages.InstallAsync(Package);
        var (daemon, url) = await Daemon.StartEtcdAsync(_directory["m"]);
        await using (daemon)
        {
            var outcome = await Published.RunAsync(
                "node", [Path.Combine(Published.Root, "tests", "Coreutil.FunctionalTests", "Etcd", "node-etcd.js"), url],
                environment: new Dictionary<string, string> { ["NODE_PATH"] = modules });

            Assert.Equal((0, "done\n"), (outcome.ExitCode, outcome.Output + outcome.Error));
        }
    }
}
