using Coreutil.Fleet.Registry;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Agent;

/// <summary>Something that the agent tries, for one unit or for all.</summary>
public readonly record struct Attempt(string What, string? Unit = null)
{
    public override string ToString() => Unit is null ? What : $"{What} Unit({Unit})";
}

/// <summary>Keeps the last failure of each attempt, so that a repeated failure is logged once and a user can ask for it.</summary>
public sealed class TaskFailures(ILogger log)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<Attempt, string> _failures = [];

    /// <summary>Returns why the last task for this unit failed, or null.</summary>
    public string? Of(string unit)
    {
        lock (_lock)
        {
            return _failures.FirstOrDefault(failure => failure.Key.Unit == unit).Value;
        }
    }

    public void Forget(Func<Attempt, bool> isObsolete)
    {
        lock (_lock)
        {
            foreach (var what in _failures.Keys.Where(isObsolete).ToArray())
            {
                _failures.Remove(what);
            }
        }
    }

    /// <summary>Returns false if the work has failed.</summary>
    /// <param name="isWhole">False: the work is only a part of the attempt, so its success does not end an earlier failure.</param>
    public async Task<bool> TryAsync(Attempt what, Func<Task> work, bool isWhole = true)
    {
        try
        {
            await work();
            if (!isWhole)
            {
                return true;
            }

            lock (_lock)
            {
                _failures.Remove(what);
            }

            return true;
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            lock (_lock)
            {
                if (_failures.TryGetValue(what, out string? said) && said == failure.Message)
                {
                    return false;
                }

                _failures[what] = failure.Message;
            }

            log.TaskFailed(what.ToString(), failure.Message);
            return false;
        }
    }

    public Task<bool> TryAsync(Attempt what, Action work) => TryAsync(what, () =>
    {
        work();
        return Task.CompletedTask;
    });
}
