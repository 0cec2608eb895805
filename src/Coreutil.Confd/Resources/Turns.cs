namespace Coreutil.Confd.Resources;

/// <summary>
/// Keeps a trial apart from the other trials and from the reloads of resources with the same check_cmd, because a watch runs several
/// batches at a time. They would otherwise read a file that has not passed. Reloads do not wait for each other.
/// </summary>
internal sealed class Turns
{
    private readonly Lock _gate = new();
    private readonly List<Turn> _turns = [];

    /// <summary>Runs the work after all earlier work that it conflicts with.</summary>
    public async Task<T> RunAsync<T>(IEnumerable<ResourceFile> resources, bool isTrial, Func<Task<T>> work, CancellationToken cancel)
    {
        var turn = new Turn([.. resources.Select(resource => resource.CheckCommand)], isTrial);
        Task[] earlier;
        lock (_gate)
        {
            earlier = [.. _turns.Where(turn.ConflictsWith).Select(other => other.Ended.Task)];
            _turns.Add(turn);
        }

        try
        {
            await Task.WhenAll(earlier).WaitAsync(cancel);
            return await work();
        }
        finally
        {
            lock (_gate)
            {
                _turns.Remove(turn);
            }

            turn.Ended.SetResult();
        }
    }

    private sealed record Turn(HashSet<string> Checks, bool IsTrial)
    {
        public TaskCompletionSource Ended { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public bool ConflictsWith(Turn other) => (IsTrial || other.IsTrial) && Checks.Overlaps(other.Checks);
    }
}
