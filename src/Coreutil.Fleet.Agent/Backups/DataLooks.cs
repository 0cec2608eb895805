using Coreutil.Core.Tasks;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Backups;

/// <summary>Looks at one volume at a time, because many calls of the engine at once would all miss their timeout.</summary>
internal sealed class DataLooks(IDataWorker worker)
{
    private readonly Turns _turns = new();

    /// <inheritdoc cref="IDataWorker.LookAsync"/>
    public async Task<PlaceSight?> LookAsync(string data, CancellationToken cancel)
    {
        var place = DataPlace.Parse(data);
        using var turn = place.Kind == DataKind.Volume ? await _turns.TakeAsync(cancel) : null;
        return await worker.LookAsync(place, cancel);
    }
}
