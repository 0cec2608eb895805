using Coreutil.Core.Tasks;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// Holds a unit back while its data is checked, created or deleted. That needs the disk or the container engine, which may hang, so it
/// continues in the background. Only the agent's loop calls it.
/// </summary>
internal sealed class UnitData(TimeProvider time)
{
    private readonly BackgroundWork<Request, Task<SupplyNote?>> _work = new(time);
    private Dictionary<string, SupplyNote> _earlierNotes = [];

    /// <summary>Why units wait in this pass, by their names.</summary>
    public Dictionary<string, SupplyNote> Notes { get; private set; } = [];

    public void BeginPass()
    {
        _work.BeginPass();
        (_earlierNotes, Notes) = (Notes, []);
    }

    /// <summary>Returns true if the work has ended and found no obstacle. It throws the work's failure.</summary>
    /// <param name="prepare">Returns why the unit must wait, or null.</param>
    public async Task<bool> IsReadyAsync(Request request, Func<Task<SupplyNote?>> prepare, Action wake, CancellationToken cancel)
    {
        if (await _work.TryTakeAsync(request, prepare, wake, cancel) is not { } ended)
        {
            // The last finding holds while it is checked again.
            var earlier = _earlierNotes.GetValueOrDefault(request.Unit);
            Notes[request.Unit] = earlier?.Hash == request.Hash ? earlier : new(request.Hash, "waits for its data", IsFinal: false);
            return false;
        }

        if (await ended is { } obstacle)
        {
            Notes[request.Unit] = obstacle;
            return false;
        }

        return true;
    }

    /// <summary>A result counts only for the same request.</summary>
    /// <param name="Preview">The ID of the unit's preview, or null.</param>
    /// <param name="IsLoad">False for a start, and while an earlier file of the unit is still loaded.</param>
    public sealed record Request(string Unit, string Hash, string? Preview, bool IsLoad);
}
