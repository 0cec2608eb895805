namespace Coreutil.FunctionalTests.Failover;

/// <summary>Runs the tests in tests/redis, which start three real instances of examples/redis on loopback.</summary>
public sealed class RedisRecipeTests
{
    [Theory]
    [InlineData("redis-server")]
    [InlineData("valkey-server")]
    public async Task The_instances_keep_their_data_through_each_change_of_roles(string server)
    {
        FailoverSite.SkipUnlessSoaking("store");
        string program = server == "redis-server" ? PeerFiles.Command(server) : PeerFiles.Cached($"valkey/bin/{server}");
        string library = Path.GetDirectoryName(PeerFiles.Cached("python-redis/usr/lib/python3/dist-packages/redis/client.py"))!;
        string command = $"cd {Published.Root}/tests/redis; SERVER={program} PYTHONPATH={library}/.. /usr/bin/python3 -B -m unittest 2>&1";

        var outcome = await Published.RunAsync("bash", ["-c", command], TimeSpan.FromMinutes(10));

        Assert.Matches(@"\nRan [1-9]\d* tests.*\s+OK\n", outcome.Output);
    }
}
