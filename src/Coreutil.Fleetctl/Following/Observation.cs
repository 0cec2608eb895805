using Coreutil.Core.Tasks;
using Coreutil.Fleet.Api;

namespace Coreutil.Fleetctl.Following;

/// <summary>The times and failures of commands that observe the cluster. A silent fleetd must not look like a cluster without changes.</summary>
internal static class Observation
{
    public static TimeSpan Pause { get; } = TimeSpan.FromSeconds(2);

    public static TimeSpan Patience { get; } = TimeSpan.FromSeconds(30);

    /// <exception cref="FleetApiException">The request failed, broke off or took too long.</exception>
    public static async Task<T> AskAsync<T>(Func<CancellationToken, Task<T>> ask, TimeProvider time, CancellationToken cancel)
    {
        using var deadline = new Deadline(Patience, time, cancel);
        try
        {
            return await ask(deadline.Token);
        }
        catch (Exception failure) when (failure is not FleetApiException && Describe(failure) is { } cause)
        {
            cancel.ThrowIfCancellationRequested();
            throw new FleetApiException(cause, failure);
        }
    }

    /// <summary>Returns null if the failure is none of a request.</summary>
    public static string? Describe(Exception failure) => failure switch
    {
        FleetApiException => failure.Message,
        IOException or HttpRequestException => "the connection to fleetd broke",
        OperationCanceledException => "fleetd did not answer in time",
        _ => null,
    };
}
