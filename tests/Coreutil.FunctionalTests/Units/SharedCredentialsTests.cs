namespace Coreutil.FunctionalTests.Units;

/// <summary>node(8), "Several nodes on one host": two supervisors run a service with the same name and different secrets.</summary>
public sealed class SharedCredentialsTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly string _unit = $"twin-{Guid.NewGuid():N}.service";

    public SharedCredentialsTests() => Assert.SkipUnless(Environment.UserName == "root", "only root can write to /run/credentials");

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("first", "second")]
    [InlineData("second", "first")]
    public async Task Each_service_keeps_its_own_secret_while_the_other_comes_and_goes(string leaving, string staying)
    {
        await using var first = await StartAsync("first");
        await using var second = await StartAsync("second");

        foreach (string verb in (string[])["reload", "stop", "start", "reload", "stop"])
        {
            await SucceedAsync(leaving, verb);
            await SucceedAsync(staying, "reload");
        }

        await SucceedAsync(staying, "stop");
        Assert.Empty(Directory.GetDirectories("/run/credentials", ".*").Append("/run/credentials").SelectMany(ListLeftovers));
    }

    [Fact]
    public async Task The_claim_of_a_deleted_state_directory_does_not_count()
    {
        Directory.CreateDirectory("/run/credentials/.owners");
        File.CreateSymbolicLink($"/run/credentials/.owners/{_unit}", _directory["deleted"]);

        await using var unitd = await StartAsync("first");

        Assert.Equal("first", File.ReadAllText($"/run/credentials/{_unit}/key"));
        await SucceedAsync("first", "stop");
    }

    private string[] ListLeftovers(string directory) => Directory.GetFileSystemEntries(directory, _unit);

    /// <summary>The reload fails unless each way to the secret leads to the supervisor's name.</summary>
    private async Task<Daemon> StartAsync(string name)
    {
        string units = Directory.CreateDirectory(_directory[$"{name}-units"]).FullName;
        File.WriteAllText($"{units}/key", name);
        File.WriteAllText($"{units}/{_unit}", $$"""
            [Service]
            Type=exec
            User=nobody
            LoadCredential=key:{{units}}/key
            Environment=KEY=%d/key
            ExecStart=/bin/sleep 600
            ExecReload=/bin/grep {{name}} %d/key
            ExecReload=/bin/grep {{name}} /run/credentials/%n/key
            ExecReload=/bin/sh -c 'grep {{name}} $$KEY && grep {{name}} $$CREDENTIALS_DIRECTORY/key'
            """);
        string[] arguments = ["unitd", "--state-dir", _directory[name], "--unit-path", units];
        return await Daemon.StartAsync(Published.Binary, arguments, async () => (await UnitctlAsync(name, "start")).ExitCode == 0);
    }

    private async Task SucceedAsync(string name, string verb) => (await UnitctlAsync(name, verb)).Of($"{verb} on {name}");

    private Task<Outcome> UnitctlAsync(string name, string verb) =>
        Published.RunAsync(Published.Binary, ["unitctl", "--state-dir", _directory[name], verb, _unit]);
}
