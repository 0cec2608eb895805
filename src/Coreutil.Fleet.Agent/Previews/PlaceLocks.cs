using Coreutil.Core.Tasks;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Previews;

/// <summary>Lets one caller at a time create or delete a place. Work on other places does not wait for it.</summary>
internal sealed class PlaceLocks
{
    private readonly Lock _lock = new();
    private readonly List<Holder> _holders = [];

    public bool IsAnyHeld(DataPlace[] places) => FindHolders(places).Length > 0;

    /// <summary>Returns when the present work on these places has ended.</summary>
    public Task WaitAsync(DataPlace[] places, CancellationToken cancel) => Task.WhenAll(FindHolders(places)).WaitAsync(cancel);

    public async Task RunAsync(DataPlace place, Func<Task> work, CancellationToken cancel)
    {
        var holder = new Holder(place, Waiting.NewSignal());
        Task[] earlier;
        lock (_lock)
        {
            earlier = FindHolders([place]);
            _holders.Add(holder);
        }

        try
        {
            await Task.WhenAll(earlier).WaitAsync(cancel);
            await work();
        }
        finally
        {
            lock (_lock)
            {
                _holders.Remove(holder);
            }

            holder.Ended.SetResult();
        }
    }

    private Task[] FindHolders(DataPlace[] places)
    {
        lock (_lock)
        {
            return [.. _holders.Where(holder => places.Any(holder.Place.Overlaps)).Select(holder => holder.Ended.Task)];
        }
    }

    private sealed record Holder(DataPlace Place, TaskCompletionSource Ended);
}
