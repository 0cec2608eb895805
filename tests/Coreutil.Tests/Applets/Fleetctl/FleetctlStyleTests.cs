using Coreutil.Core.CommandLine;
using Coreutil.Fleetctl;

namespace Coreutil.Tests.Applets.Fleetctl;

// The command lines of fleet 0.x (one dash) and 1.0 (two dashes). fleetctl accepts or refuses them before it contacts a cluster.
public sealed class FleetctlStyleTests
{
    [Theory]
    [InlineData("version", 0, "fleetctl version 1.0.0\n")]
    [InlineData("-version", 0, "fleetctl version 1.0.0\n")]
    [InlineData("frob", 2, "Error: unknown command \"frob\" for \"fleetctl\"\nRun 'fleetctl --help' for usage.\n")]
    [InlineData("list-units --bogus", 2, "Error: unknown flag: --bogus\nRun 'fleetctl --help' for usage.\n")]
    [InlineData("cat --replace x", 2, "Error: unknown flag: --replace\nRun 'fleetctl --help' for usage.\n")]
    [InlineData("lo", 0, "No units given\n")]
    [InlineData("l", 2, "Error: unknown command \"l\" for \"fleetctl\"\nRun 'fleetctl --help' for usage.\n")]
    [InlineData("wh", 2, "No units given\n")]
    [InlineData("ps", 2, "Error: unknown command \"ps\" for \"fleetctl\", did you mean \"list-units\"?\nRun 'fleetctl --help' for usage.\n")]
    [InlineData("strat web", 2, "Error: unknown command \"strat\" for \"fleetctl\", did you mean \"start\"?\nRun 'fleetctl --help' for usage.\n")]
    [InlineData("secret", 2, "Error: \"fleetctl secret\" needs one of these commands: set, list, deploy, rm\nRun 'fleetctl --help' for usage.\n")]
    [InlineData("alerts x", 2, "Error: \"fleetctl alerts\" needs one of these commands: enable, disable\n"
        + "Run 'fleetctl --help' for usage.\n")]
    [InlineData("--driver=a alerts -o json", 1, "Unable to initialize client: unrecognized driver \"a\"\n")]
    [InlineData("--driver=b a", 1, "Unable to initialize client: unrecognized driver \"b\"\n")]
    [InlineData("secret rm", 2, "No secrets given\n")]
    [InlineData("secret rm --batch 2 a", 2, "Error: unknown flag: --batch\nRun 'fleetctl --help' for usage.\n")]
    [InlineData("secret --driver=a set -wait 1s b", 1, "Unable to initialize client: unrecognized driver \"a\"\n")]
    [InlineData("--driver=a secret deploy --wait 1s b", 1, "Unable to initialize client: unrecognized driver \"a\"\n")]
    [InlineData("--driver=a data use --app shop db m1", 1, "Unable to initialize client: unrecognized driver \"a\"\n")]
    [InlineData("--driver=a --app shop data forget db", 1, "Unable to initialize client: unrecognized driver \"a\"\n")]
    [InlineData("ssh", 1, "Unable to proceed: one machine or unit must be provided\n")]
    [InlineData("--driver=bogus list-units", 1, "Unable to initialize client: unrecognized driver \"bogus\"\n")]
    [InlineData("list-units -driver bogus", 1, "Unable to initialize client: unrecognized driver \"bogus\"\n")]
    [InlineData("--driver=a --driver=b list-units", 1, "Unable to initialize client: unrecognized driver \"b\"\n")]
    [InlineData("--driver= list-units", 1, "Unable to initialize client: unrecognized driver \"\"\n")]
    [InlineData("--endpoint=foo list-units", 1, "Unable to initialize client: URL scheme undefined: write unix:///path or http://host:port in place of foo\n")]
    [InlineData("--endpoint=unix://var/run/fleet.sock list-units", 1, "Unable to initialize client: unable to connect to host \"var\" with scheme \"unix\"\n")]
    [InlineData("ssh --machine=a --unit=b uptime -p", 1, "Both machine and unit flags provided, please specify only one.\n")]
    [InlineData("verify x", 2, "Command \"verify\" is deprecated, DEPRECATED - No longer works\nWARNING: The signed/verified units feature is DEPRECATED and cannot be used.\n")]
    public async Task A_command_line_is_read_as_upstream_fleetctl_reads_it(string line, int code, string said)
    {
        using var output = new StringWriter { NewLine = "\n" };
        var context = new AppletContext
        {
            Out = output,
            Error = output,
            In = TextReader.Null,
            InvokedAs = "fleetctl",
            ExecutablePath = "/fleetctl",
            Environment = [],
            Time = new EagerTime(),
        };

        Assert.Equal(
            code, await FleetctlApplet.Declaration.Style.InvokeAsync(FleetctlApplet.Declaration.CreateCommand(context), context, line.Split(' '), TestContext.Current.CancellationToken));
        Assert.Equal(said, output.ToString());
    }

    [Theory]
    [InlineData("fleetctl --endpoint http://127.0.0.1:1 list-units --help", "fleetctl list-units --help")]
    [InlineData("fleetctl -h --driver etcd secret --wait 1s set", "fleetctl secret set --help")]
    [InlineData("fleetctl --driver etcd --help", "fleetctl --help")]
    [InlineData("fleetctl --ssh-username deploy list-units --full --help", "fleetctl list-units --help")]
    [InlineData("fleetctl --ssh-username deploy --driver=a list-units --full", "fleetctl --driver=a list-units")]
    [InlineData("unitctl journal -Snever status", "unitctl journal -S never status")]
    public async Task A_value_is_not_taken_for_the_command(string line, string equivalent) =>
        Assert.Equal(await ProgramRun.OfAsync(equivalent), await ProgramRun.OfAsync(line));
}
