using System.Collections.Concurrent;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Health;

/// <summary>Runs the checks of this machine's units, each at its own pace. It rests until a unit has one.</summary>
/// <param name="inspector">Null in a simulation.</param>
/// <param name="simulated">Answers in place of the network, with the failure or null.</param>
public sealed class HttpChecks(TimeProvider time, PortInspector? inspector = null, Func<Uri, string?>? simulated = null)
{
    private static readonly TimeSpan _tick = TimeSpan.FromSeconds(1);
    private readonly ConcurrentDictionary<string, CheckHistory> _checks = new(StringComparer.Ordinal);
    private readonly TaskCompletionSource _needed = Waiting.NewSignal();

    public LoopProgress Progress { get; } = new();

    /// <summary>True for a unit that a backup has frozen. Its results do not count then.</summary>
    public Func<string, bool> IsExcused { get; init; } = _ => false;

    /// <summary>Checks the target from now on, and returns the present verdict.</summary>
    /// <param name="isInherited">See <see cref="CheckHistory.IsInherited"/>.</param>
    /// <param name="isOnTrial">It holds for the whole run, so a release that has failed gets no visitors after its deployment.</param>
    public HealthVerdict Follow(string unit, CheckTarget target, bool isInherited = false, bool isOnTrial = false)
    {
        if (!_checks.TryGetValue(unit, out var check) || check.Target != target)
        {
            _checks[unit] = check = new(target, time) { IsInherited = isInherited, IsOnTrial = isOnTrial };
            _needed.TrySetResult();
        }

        check.IsOnTrial |= isOnTrial;
        return check.Verdict;
    }

    /// <summary>Checks the target from now on, for a caller that judges the results itself.</summary>
    internal void Follow(string name, CheckTarget target, Action<CheckResult> onResult)
    {
        _checks[name] = new(target, time) { OnResult = onResult };
        _needed.TrySetResult();
    }

    public void Forget(string unit) => _checks.TryRemove(unit, out _);

    public async Task RunAsync(CancellationToken cancel)
    {
        await _needed.Task.WaitAsync(cancel);
        using var client = new CheckClient(time);
        var running = new Dictionary<(CheckHistory Check, bool IsLate), Task>();
        for (; ; await Task.Delay(_tick, time, cancel))
        {
            using var pass = Progress.BeginPass();
            foreach (var (key, request) in running.Where(one => one.Value.IsCompleted).ToList())
            {
                running.Remove(key);
                await request;
            }

            foreach (var (unit, check) in _checks.Where(one => !IsExcused(one.Key) && one.Value.IsDue(tolerance: _tick / 2)))
            {
                if (!running.ContainsKey((check, IsLate: false)))
                {
                    running[(check, IsLate: false)] = RequestAsync(client, unit, check, cancel);
                }

                if (check.LateTarget is { } target && !running.ContainsKey((check, IsLate: true)))
                {
                    running[(check, IsLate: true)] = RequestLateAsync(client, check, target, cancel);
                }
            }
        }
    }

    private static async Task RequestLateAsync(CheckClient client, CheckHistory check, CheckTarget target, CancellationToken cancel) =>
        check.AddLate(await client.AskAsync(target, cancel));

    private async Task RequestAsync(CheckClient client, string unit, CheckHistory check, CancellationToken cancel)
    {
        if (simulated is not null)
        {
            string? failure = simulated(check.NextTarget.Url);
            check.Add(new(failure is null ? CheckOutcome.Passed : CheckOutcome.BadStatus, failure), port: null);
            return;
        }

        var result = await client.AskAsync(check.NextTarget, cancel);
        if (IsExcused(unit))
        {
            return;
        }

        PortState? state = null;
        if (inspector is not null && check.Target.Port is { } port && check.NeedsInspection(result))
        {
            state = await inspector.ReadAsync(port, cancel);
        }

        check.Add(result, state);
    }
}
