using System.CommandLine;

namespace Coreutil.Fleetctl.Data;

/// <summary>The option <c>--snapshot</c>.</summary>
internal sealed class SnapshotOption : Option<string?>
{
    public SnapshotOption()
        : base("--snapshot") => Description = "The ID from 'fleetctl data list UNIT' (default: the newest snapshot)";

    /// <summary>Returns null for the newest one, which restic calls "latest".</summary>
    public string? Read(ParseResult parsed) => parsed.GetValue(this) is var id and not "latest" ? id : null;
}
