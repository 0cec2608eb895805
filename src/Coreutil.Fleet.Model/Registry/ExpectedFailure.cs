using Coreutil.Etcd.Client;
using Coreutil.Units;

namespace Coreutil.Fleet.Registry;

/// <summary>
/// Failures of the store, the disk, the unit manager and other machines. A loop logs them and tries again. Every other exception is a bug and ends fleetd. Its
/// units continue, and the service manager starts it again.
/// </summary>
public static class ExpectedFailure
{
    public static bool Is(Exception failure) => IsOfStore(failure) || failure is UnitManagerException or HttpRequestException
        or IOException or UnauthorizedAccessException or InvalidDataException or TimeoutException;

    public static bool IsOfStore(Exception failure) =>
        failure is EtcdException or EtcdUnavailableException or EtcdProtocolException or EtcdApiException;

    /// <summary>Returns false after such a failure.</summary>
    /// <param name="onFailure">Gets its message.</param>
    public static async Task<bool> TryAsync(Task work, Action<string>? onFailure = null)
    {
        try
        {
            await work;
            return true;
        }
        catch (Exception failure) when (Is(failure))
        {
            onFailure?.Invoke(failure.Message);
            return false;
        }
    }
}
