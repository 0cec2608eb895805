using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;

namespace Coreutil.Fleetctl.Commands;

/// <summary>The option --wait: how long a started unit is observed. It is an addition of coreutil.</summary>
internal sealed class WatchOption(AppletContext context)
{
    private static readonly TimeSpan _onTerminal = TimeSpan.FromSeconds(3);

    private readonly Option<TimeSpan?> _length = new("--wait")
    {
        Description = "Fail if a unit fails or is restarted within this time after its start, such as 10s (default 3s on a terminal, else 0s)",
        CustomParser = result =>
        {
            if (GoDuration.TryParse(result.Tokens[^1].Value, out var length) && length >= TimeSpan.Zero)
            {
                return length;
            }

            result.AddError($"--wait takes a duration such as 10s, not '{result.Tokens[^1].Value}'");
            return null;
        },
    };

    public void AddTo(Command command) => command.Add(_length);

    /// <summary>Returns the time. On a terminal, users see at once if a service does not keep running. Scripts for fleet 1.0 are not delayed.</summary>
    public TimeSpan Read(ParseResult parsed) => parsed.GetValue(_length) ?? (context.ErrorTerminal is null ? TimeSpan.Zero : _onTerminal);
}
