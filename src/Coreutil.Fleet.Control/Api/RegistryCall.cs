using System.Globalization;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Api;

/// <summary>Turns a failure of the store into a <see cref="FleetApiException"/>.</summary>
public static class RegistryCall
{
    public static async Task<T> RunAsync<T>(Task<T> call)
    {
        await RunAsync(() => call);
        return await call;
    }

    public static async Task RunAsync(Func<Task> call)
    {
        try
        {
            await call();
        }
        catch (EtcdUnavailableException away)
        {
            var errors = away.Errors.Select((error, number) => string.Create(CultureInfo.InvariantCulture, $"error #{number}: {error}"));
            throw new FleetApiException($"{away.Headline}; {string.Join('\n', errors)}", away) { Code = ErrorCode.RegistryError };
        }
        catch (Exception refused) when (refused is EtcdException or EtcdProtocolException or RegistryConflictException)
        {
            throw new FleetApiException(refused.Message, refused) { Code = ErrorCode.RegistryError };
        }
    }
}
