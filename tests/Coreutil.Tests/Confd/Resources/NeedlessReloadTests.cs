using Coreutil.Confd.Resources;

namespace Coreutil.Tests.Confd.Resources;

/// <summary>A reload_cmd runs only after a change of the file, and confd goes on when its shell has ended.</summary>
public sealed class NeedlessReloadTests : IDisposable
{
    private readonly Workshop _workshop = new();
    private readonly ScriptedBackend _backend = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _workshop.Dispose();
        _backend.Dispose();
    }

    // Not even root can give a file to the highest ID.
    [Theory]
    [InlineData("owner = \"no such user\"", "unknown user no such user (not in /etc/passwd), so")]
    [InlineData("group = \"no such group\"", "unknown group no such group (not in /etc/group), so")]
    [InlineData("uid = 4294967295", "may not give it to the owner 4294967295:")]
    [InlineData("gid = 4294967295", ":4294967295 (chown needs root)")]
    public async Task An_owner_that_cannot_be_set_causes_one_warning_and_one_reload(string line, string warning)
    {
        Assert.Equal(0, await FailuresOfThreePassesAsync(line));

        Assert.Equal(("text", "r\n"), (_workshop.Read("a"), _workshop.Read("reloads")));
        Assert.Single(_workshop.Log, logged => logged.Contains(warning, StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_file_that_cannot_be_replaced_causes_no_reload()
    {
        Directory.CreateDirectory(_workshop["a"]);

        Assert.Equal(3, await FailuresOfThreePassesAsync(""));
        Assert.Equal("", _workshop.Read("reloads"));
    }

    [Fact]
    public async Task A_file_that_cannot_be_replaced_leaves_the_reload_of_another_due()
    {
        Directory.CreateDirectory(_workshop["b"]);

        await _workshop.Batch(_backend).RunAsync([_workshop.Resource("a", "1", Reload), _workshop.Resource("b", "2", Reload)], Cancel);
        Assert.Equal("r\n", _workshop.Read("reloads"));

        var batch = _workshop.Batch(_backend);
        string failing = $"reload_cmd = \"test -e {_workshop["ok"]} && echo again >> {_workshop["reloads"]}\"";
        await batch.RunAsync([_workshop.Resource("a", "3", failing)], Cancel);
        File.WriteAllText(_workshop["ok"], "");
        await batch.RunAsync([_workshop.Resource("b", "2", failing)], Cancel);
        Assert.Equal("r\nagain\n", _workshop.Read("reloads"));
    }

    [Fact]
    public async Task A_check_that_edits_the_file_causes_one_reload()
    {
        Assert.Equal(0, await FailuresOfThreePassesAsync("check_cmd = \"printf ! >> {{.src}}\""));

        Assert.Equal(("text!", "r\n"), (_workshop.Read("a"), _workshop.Read("reloads")));
    }

    [Fact]
    public void Two_resources_with_one_destination_are_named()
    {
        var second = _workshop.Resource("b", "2") with { Destination = _workshop["./a"] };
        ResourceFile[] resources = [_workshop.Resource("a", "1"), second, _workshop.Resource("c", "")];

        var finding = Assert.Single(ResourceFile.FindSharedDestinations(resources));

        Assert.StartsWith($"{_workshop["conf.d/a.toml"]} and {second.Path} have the same dest", finding.Text, StringComparison.Ordinal);
    }

    // The job writes more than a pipe holds, after confd has closed its end.
    [Fact]
    public async Task A_background_job_neither_blocks_confd_nor_dies_of_its_output()
    {
        string wait = $"for i in $(seq 3000); do test -e {_workshop["go"]} && break; sleep 0.01; done";
        string job = $"{wait}; head -c 200000 /dev/zero && echo alive > {_workshop["job"]}";

        var result = await ShellCommand.RunAsync(
            $"({job}) & echo started", _workshop.Settings.Environment, null, TimeProvider.System, Cancel);
        Assert.Equal((new CommandResult("started\n", null), ""), (result, _workshop.Read("job")));

        File.WriteAllText(_workshop["go"], "");
        await _workshop.UntilAsync("job", text => text == "alive\n");
    }

    private string Reload => $"reload_cmd = \"echo r >> {_workshop["reloads"]}\"";

    private async Task<int> FailuresOfThreePassesAsync(string line)
    {
        var resource = _workshop.Resource("a", "text", $"{Reload}\n{line}");
        var batch = _workshop.Batch(_backend, _workshop.Settings with { RuntimeDirectory = _workshop["run"] });
        int failures = 0;
        for (int pass = 0; pass < 3; pass++)
        {
            failures += (await batch.RunAsync([resource], Cancel)).Failures.Length;
        }

        return failures;
    }
}
