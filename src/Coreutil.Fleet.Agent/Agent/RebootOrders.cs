using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Agent;

/// <summary>Reboots this machine when its assignment names the present boot, and notices when its packages ask for a reboot.</summary>
public sealed partial class RebootOrders(
    AssignmentWatch watch, string instance, Func<CancellationToken, Task> reboot, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan _poll = TimeSpan.FromSeconds(2);

    public required Func<CancellationToken, Task<bool>> IsRequiredAsync { get; init; }

    /// <summary>The last answer of <see cref="IsRequiredAsync"/>.</summary>
    public bool IsRequired { get; private set; }

    public LoopProgress Progress { get; } = new();

    /// <param name="onChanged">Called when <see cref="IsRequired"/> changes.</param>
    public async Task RunAsync(Action onChanged, CancellationToken cancel)
    {
        for (bool wasOrdered = false; ; await Task.Delay(_poll, time, cancel))
        {
            using var pass = Progress.BeginPass();
            if (await IsRequiredAsync(cancel) != IsRequired)
            {
                IsRequired = !IsRequired;
                onChanged();
            }

            bool isOrdered = watch is { IsLive: true, Orders: Orders.Assigned orders } && orders.Assignment.Reboot == instance;
            if (isOrdered && !wasOrdered)
            {
                await RebootAsync(cancel);
            }

            wasOrdered = isOrdered;
        }
    }

    [LoggerMessage(211, LogLevel.Warning, "Rebooting this machine for 'fleetctl reboot'")]
    private static partial void LogReboot(ILogger log);

    private async Task RebootAsync(CancellationToken cancel)
    {
        try
        {
            LogReboot(log);
            await reboot(cancel);
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            log.TaskFailed("the reboot", failure.Message);
        }
    }
}
