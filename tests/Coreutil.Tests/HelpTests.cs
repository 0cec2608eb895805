using Coreutil.Core.Terminals;
using Coreutil.Tests.Architecture;

namespace Coreutil.Tests;

public sealed class HelpTests
{
    private static readonly Terminal _narrow = new(60, HasColour: false);

    [Theory]
    [MemberData(nameof(AppletTableTests.Visible), MemberType = typeof(AppletTableTests))]
    [InlineData("fleetctl start")]
    [InlineData("unitctl start")] // the missing unit is no error
    [InlineData("etcdctl member add")]
    public async Task The_help_fits_the_terminal(string command)
    {
        var run = await ProgramRun.OfAsync($"{command} --help", _narrow, _narrow);

        Assert.Equal(0, run.Code);
        Assert.Contains($"\nUsage: {command} [options]", run.Output + run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain((run.Output + run.Error).Split('\n'), line => line.Length > _narrow.Columns);
    }

    [Theory]
    [InlineData("etcdctl", "dump")]
    [InlineData("etcdctl", "--strict")]
    [InlineData("etcdctl member", "move-leader")]
    [InlineData("etcdctl backup", "--from")]
    [InlineData("etcd", "--peers-file")]
    public async Task Only_the_upstream_form_in_a_pipe_omits_the_additions(string command, string addition)
    {
        Assert.Contains(addition, (await ProgramRun.OfAsync($"{command} --help", _narrow)).Output, StringComparison.Ordinal);
        Assert.Contains(addition, (await ProgramRun.OfAsync($"help {command}")).Output, StringComparison.Ordinal);
        Assert.DoesNotContain(addition, (await ProgramRun.OfAsync($"{command} --help", errorTerminal: _narrow)).Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("confd", "--interval VALUE .*default: 600", "--table")]
    [InlineData("fleetd", "--agent-ttl VALUE .*silent machine.*default: 30s", "--enable-grpc")]
    [InlineData("etcd", "--election-timeout VALUE .*default: 1000", "--vv")]
    public async Task The_help_has_defaults_and_omits_options_without_effect(string applet, string pattern, string omitted)
    {
        string help = (await ProgramRun.OfAsync($"help {applet}")).Output;

        Assert.Matches(pattern, help);
        Assert.DoesNotContain(omitted, help, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("deploy", "--wait duration .*default 3s")]
    [InlineData("deploy", "--timeout duration .*default 5m")]
    [InlineData("restart", "--timeout duration .*default 5m")]
    public async Task The_help_of_fleetctl_in_a_pipe_has_the_defaults_of_durations(string command, string pattern)
    {
        var run = await ProgramRun.OfAsync($"fleetctl {command} --help");

        Assert.Matches(pattern, run.Output + run.Error);
    }

    [Theory]
    [InlineData("etcdctl gte /x", 3, "etcdctl: unknown command 'gte', did you mean 'get'?\nRun 'etcdctl --help' for usage.\n")]
    [InlineData("confd -onetim", 2, "confd: flag provided but not defined: -onetim, did you mean\n  'onetime'?\nRun 'confd --help' for usage.\n")]
    [InlineData("fleetctl rm", 2, "Error: unknown command \"rm\" for \"fleetctl\", did you mean\n  \"destroy\"?\nRun 'fleetctl --help' for usage.\n")]
    public async Task A_terminal_gets_the_mistake_without_the_whole_help(string arguments, int code, string error) =>
        Assert.Equal(new(code, "", error), await ProgramRun.OfAsync(arguments, _narrow, _narrow));

    [Fact]
    public async Task A_script_that_runs_in_a_terminal_still_reads_the_upstream_answer() =>
        Assert.StartsWith(
            "Incorrect Usage.", (await ProgramRun.OfAsync("etcdctl ls --frob", errorTerminal: _narrow)).Output, StringComparison.Ordinal);
}
