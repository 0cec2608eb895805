namespace Coreutil.Fleetctl.Following;

/// <summary>
/// The pauses between checks while fleetctl waits. A pause is an eighth of the time so far, so that a command ends soon after its result. The longest
/// one is 250 ms, the pause of upstream fleetctl.
/// </summary>
internal sealed class PollPause(TimeProvider time)
{
    private static readonly TimeSpan _shortest = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan _longest = TimeSpan.FromMilliseconds(250);
    private readonly long _started = time.GetTimestamp();

    public TimeSpan Waited => time.GetElapsedTime(_started);

    public Task TakeAsync(CancellationToken cancel) => Task.Delay(TimeSpan.FromTicks(Math.Clamp(Waited.Ticks / 8, _shortest.Ticks, _longest.Ticks)), time, cancel);
}
