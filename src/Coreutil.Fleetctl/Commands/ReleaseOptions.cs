using System.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Selection;

namespace Coreutil.Fleetctl.Commands;

/// <summary>The options that deploy and rollback have, and that a new secret does not.</summary>
internal sealed class ReleaseOptions
{
    private readonly Option<bool> _hasDiff = new("--diff") { Description = "Also show the changed lines" };
    private readonly Option<bool> _isPruning = new("--prune");
    private readonly AppOption _app = new("The application that the units belong to");

    /// <param name="pruned">Describes the units that --prune removes.</param>
    public ReleaseOptions(Command command, string pruned)
    {
        _app.AddTo(command);
        _isPruning.Description = $"After success, remove {pruned}, except sticky ones";
        command.Add(_hasDiff);
        command.Add(_isPruning);
    }

    public DeployRequest Apply(DeployRequest request, ParseResult parsed) =>
        request with { App = _app.Read(parsed), WithTexts = parsed.GetValue(_hasDiff), IsPruning = parsed.GetValue(_isPruning) };
}
