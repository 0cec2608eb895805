using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;

namespace Coreutil.Fleetctl.Following;

/// <summary>Follows an operation of the engine, and shows what it waits for. The operation continues without fleetctl.</summary>
/// <param name="advice">Tells the user how the operation goes on if fleetctl ends early.</param>
internal sealed class OperationWatch(AppletContext context, string advice)
{
    /// <summary>Long enough for a restart of fleetd or an election in etcd.</summary>
    private static readonly TimeSpan _longestSilence = TimeSpan.FromSeconds(60);

    private static readonly TimeSpan _quiet = TimeSpan.FromSeconds(15);

    /// <summary>Returns the first answer for which <paramref name="whyOpen"/> returns null.</summary>
    /// <exception cref="FleetApiException">The time is over, or fleetd does not answer any more.</exception>
    public async Task<T> UntilAsync<T>(Func<CancellationToken, Task<T>> ask, Func<T, string?> whyOpen, TimeSpan timeout, CancellationToken cancel)
    {
        var pause = new PollPause(context.Time);
        string? reason = "";

        // A unit that keeps restarting goes through the same reasons again and again.
        var told = new HashSet<string>(StringComparer.Ordinal);
        using var step = context.Progress?.Begin(() => PlainText.Of($"Waiting: {reason}"));
        try
        {
            for (; pause.Waited < timeout; await pause.TakeAsync(cancel))
            {
                var answer = await AskAsync(ask, cancel);
                if ((reason = whyOpen(answer)) is null)
                {
                    return answer;
                }

                if (step is null && pause.Waited > _quiet && told.Add(reason))
                {
                    context.Error.WriteLine($"Still waiting: {reason}");
                }
            }
        }
        catch (OperationCanceledException)
        {
            context.Error.WriteLine(advice);
            throw;
        }

        throw new FleetApiException($"{reason} (after {GoDuration.Format(timeout)})") { Advice = advice };
    }

    /// <summary>Asks until fleetd answers.</summary>
    /// <exception cref="FleetApiException">fleetd does not answer any more.</exception>
    public async Task<T> AskAsync<T>(Func<CancellationToken, Task<T>> ask, CancellationToken cancel)
    {
        for (var pause = new PollPause(context.Time); ; await pause.TakeAsync(cancel))
        {
            try
            {
                return await Observation.AskAsync(ask, context.Time, cancel);
            }
            catch (FleetApiException silent)
            {
                if (pause.Waited > _longestSilence)
                {
                    throw new FleetApiException($"the result is unknown: {silent.Message}", silent) { Advice = advice };
                }
            }
        }
    }
}
