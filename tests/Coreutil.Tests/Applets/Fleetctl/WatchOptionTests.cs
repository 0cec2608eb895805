using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleetctl.Commands;

namespace Coreutil.Tests.Applets.Fleetctl;

// On a terminal a start is watched for three seconds. In a script it returns at once, as in fleet 1.0.
public sealed class WatchOptionTests
{
    [Theory]
    [InlineData(true, "start", 3)]
    [InlineData(false, "start", 0)]
    [InlineData(true, "start --wait 0s", 0)]
    [InlineData(false, "start --wait 1m30s", 90)]
    [InlineData(false, "start --wait soon", null)]
    [InlineData(false, "start --wait -3s", null)]
    public void A_start_is_watched_for_the_requested_time(bool isTerminal, string line, int? seconds)
    {
        var option = new WatchOption(new AppletContext
        {
            Out = TextWriter.Null,
            Error = TextWriter.Null,
            In = TextReader.Null,
            InvokedAs = "fleetctl",
            ExecutablePath = "/fleetctl",
            Environment = [],
            ErrorTerminal = isTerminal ? new(80, HasColour: false) : null,
        });
        var start = new Command("start");
        option.AddTo(start);
        var parsed = new RootCommand { start }.Parse(line);

        Assert.Equal(seconds is null, parsed.Errors.Count > 0);
        if (seconds is { } length)
        {
            Assert.Equal(TimeSpan.FromSeconds(length), option.Read(parsed));
        }
    }
}
