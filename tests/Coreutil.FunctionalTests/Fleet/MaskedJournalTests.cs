namespace Coreutil.FunctionalTests.Fleet;

// docs/reference/security.md, "Secrets in journals", with a real unit manager and no option.
public sealed class MaskedJournalTests : IDisposable
{
    private const string Secret = "[X-Fleet]\nCredentialEnvironment=PASSWORD=pw\n";

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    [LoopbackTest]
    public async Task A_password_that_a_unit_prints_reaches_neither_deploy_nor_logs_nor_run()
    {
        await File.WriteAllTextAsync(_directory["key"], new string('k', 40));
        await File.WriteAllTextAsync(_directory["pw"], "open sesame\n");
        string[] options = ["--agent-ttl=30s", $"--secret-key-file={_directory["key"]}", $"--credentials-dir={_directory["credentials"]}"];
        await using var cluster = await FleetCluster.StartAsync(_directory, 1, options);
        (await cluster[0].FleetctlAsync("secret", "set", "pw", _directory["pw"])).Of("secret set");
        const string Print = "ExecStart=/bin/sh -c 'echo cannot log in with $$PASSWORD; exit 1'\n";

        var deploy = await cluster[0].FleetctlAsync("deploy", await cluster.WriteUnitAsync("web.service", $"[Service]\n{Print}{Secret}"));
        var logs = await cluster[0].FleetctlAsync("logs", "web.service");
        string job = await cluster.WriteUnitAsync("job.service", $"[Service]\nType=oneshot\n{Print}{Secret}");
        var run = await cluster[0].FleetctlAsync("run", job);

        foreach (string text in new[] { deploy, logs, run }.Select(outcome => outcome.Output + outcome.Error))
        {
            Assert.Contains("cannot log in with ***", text, StringComparison.Ordinal);
            Assert.DoesNotContain("sesame", text, StringComparison.Ordinal);
        }

        Assert.Contains("*** stands for a secret", run.Error, StringComparison.Ordinal);
    }
}
