using System.Runtime.CompilerServices;
using Coreutil.Confd.Backends.Remote;

namespace Coreutil.Confd.Backends;

/// <summary>Pauses the reads and the watches of a backend while its credentials are held back.</summary>
internal sealed class GuardedBackend(IBackend backend, RefusedCredentials refused, TimeProvider time) : IBackend
{
    private static readonly TimeSpan _look = TimeSpan.FromSeconds(1);

    public Task<IReadOnlyList<KeyValuePair<string, string>>> GetValuesAsync(KeyRequest request, CancellationToken cancel) =>
        refused.GuardAsync(() => backend.GetValuesAsync(request, cancel));

    /// <summary>A watch makes its next attempt only when it is asked for the next change.</summary>
    public async IAsyncEnumerable<BackendChange> WatchAsync(string prefix, [EnumeratorCancellation] CancellationToken cancel)
    {
        await foreach (var change in backend.WatchAsync(prefix, cancel))
        {
            if (change.RefusesCredentials)
            {
                refused.Note(change.Failure ?? change.ReasonToPoll ?? "");
            }

            yield return change;
            while (refused.AreHeld)
            {
                await Task.Delay(_look, time, cancel);
            }
        }
    }

    public void Dispose() => backend.Dispose();
}
