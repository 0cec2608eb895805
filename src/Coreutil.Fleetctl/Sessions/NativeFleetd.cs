using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Sessions;

/// <summary>Tells coreutil's fleetd from that of fleet 1.0, which ignores the fields and settings that it does not know.</summary>
internal sealed class NativeFleetd(IFleetApi api)
{
    private bool? _isNative;

    public async Task<bool> IsNativeAsync(CancellationToken cancel) => _isNative ??= await api.ReadAvailabilityAsync(cancel) is not null;

    /// <summary>Returns a setting of the file that fleet 1.0 cannot honour, or null.</summary>
    public static string? FindNativeSetting(UnitFile file) => new XFleetSection("", LocalFetch.AsUploaded(file)).FindNativeSetting();

    /// <param name="feature">The option that the user has asked for.</param>
    /// <exception cref="FleetApiException">The fleetd is that of fleet 1.0.</exception>
    public async Task RequireAsync(string feature, CancellationToken cancel)
    {
        if (!await IsNativeAsync(cancel))
        {
            throw Refusal(feature);
        }
    }

    /// <exception cref="FleetApiException">The fleetd is that of fleet 1.0, and would ignore a setting of the file.</exception>
    public async Task RequireAsync(UnitFile file, CancellationToken cancel)
    {
        if (FindNativeSetting(file) is { } setting && !await IsNativeAsync(cancel))
        {
            throw Refusal($"{setting}=");
        }
    }

    private static FleetApiException Refusal(string feature) =>
        new($"this fleetd is too old for {feature}: upgrade it, or use a newer one\nIt is fleet 1.0, and this needs coreutil's fleetd.");
}
