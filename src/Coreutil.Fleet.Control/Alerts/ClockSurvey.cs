using System.Collections.Concurrent;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Alerts;

/// <summary>Compares the clocks of the machines, as the leader sees them. Only the loop of the alerts calls <see cref="Follow"/>.</summary>
/// <param name="readDate">Asks the API of a machine.</param>
public sealed class ClockSurvey(
    string ownId, Func<MachineState, CancellationToken, Task<DateTimeOffset?>> readDate, TimeProvider time)
{
    private const int Readers = 8;

    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(45);

    /// <summary>A slower answer tells too little, because the date in it may be from any moment of the request.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(5);

    /// <summary>A machine without NTP drifts this far in some weeks. Less does no harm to backups, timers or certificates.</summary>
    private static readonly TimeSpan _tolerance = TimeSpan.FromMinutes(1);

    private long _askedAt = time.GetTimestamp();
    private Task _asking = Task.CompletedTask;

    /// <summary>How far each wrong clock is ahead of the others, by the ID of its machine. Null until the machines were asked.</summary>
    public IReadOnlyDictionary<string, TimeSpan>? Errors { get; private set; }

    public bool IsOwnWrong => Errors?.ContainsKey(ownId) == true;

    /// <summary>It never waits, so a silent machine delays no alert.</summary>
    public void Follow(IEnumerable<MachineState> machines)
    {
        if (_asking.IsCompleted && time.GetElapsedTime(_askedAt) >= _interval)
        {
            _askedAt = time.GetTimestamp();
            _asking = AskAllAsync([.. machines.Where(machine => machine.Id != ownId && machine.ApiAddress is not null)]);
        }
    }

    /// <summary>Call it when this machine no longer leads.</summary>
    public void Forget() => Errors = null;

    /// <summary>The median is right. Of two clocks the earlier one counts as right, because only a date ahead deletes anything.</summary>
    internal static Dictionary<string, TimeSpan> FindErrors(IReadOnlyDictionary<string, TimeSpan> offsets)
    {
        var median = offsets.Values.Order().ElementAt((offsets.Count - 1) / 2);
        var wrong = offsets.Where(clock => (clock.Value - median).Duration() > _tolerance);
        return wrong.ToDictionary(clock => clock.Key, clock => clock.Value - median);
    }

    private async Task AskAllAsync(MachineState[] others)
    {
        var offsets = new ConcurrentDictionary<string, TimeSpan>(StringComparer.Ordinal) { [ownId] = TimeSpan.Zero };
        await Waiting.EachAsync(others, Readers, async machine =>
        {
            using var late = new CancellationTokenSource(_timeout, time);
            try
            {
                if (await readDate(machine, late.Token) is { } date)
                {
                    offsets[machine.Id] = date - time.GetUtcNow();
                }
            }
            catch (Exception silence) when (silence is HttpRequestException or OperationCanceledException or ObjectDisposedException)
            {
                // Other alerts name a machine that does not answer.
            }
        });
        Errors = FindErrors(offsets);
    }
}
