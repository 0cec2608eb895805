using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Net;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Proxy.Control;

namespace Coreutil.Fleet.Ingress.Proxies;

/// <summary>Asks the ingress of another machine whether it is ready.</summary>
internal static class IngressClient
{
    public const int MostAddresses = 4;

    /// <summary>Every visitor can read it, so it is not the machine's ID itself.</summary>
    public static string MarkOf(string machineId) => UnitText.HashOf($"ingress {machineId}")[..16];

    /// <summary>Tries the machine's other networks only if it is silent on that of the cluster.</summary>
    public static async Task<IngressAnswer> AskAsync(MachineState machine, TimeSpan timeout, CancellationToken cancel)
    {
        var ingress = machine.Ingress!;
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false, AllowAutoRedirect = false }) { Timeout = timeout };
        if (await TryAskAsync(machine.PublicIp) is { } isReady)
        {
            return new(machine, IsSilent: false, isReady);
        }

        // An address that moves between the machines may be this machine's own by now.
        var own = LocalAddress.All().Select(address => $"{address}");
        var others = ingress.Addresses.Take(MostAddresses).Where(address => IPAddress.TryParse(address, out _));
        bool?[] answers = await Task.WhenAll(others.Except([machine.PublicIp, .. own]).Select(TryAskAsync));
        return new(machine, IsSilent: true, IsReady: answers.Contains(true));

        // Returns null if nothing answers there.
        async Task<bool?> TryAskAsync(string host)
        {
            try
            {
                var url = new UriBuilder(Uri.UriSchemeHttp, host, ingress.HttpPort, IngressMark.ReadyPath).Uri;
                using var response = await http.GetAsync(url, HttpCompletionOption.ResponseHeadersRead, cancel);
                return response.Headers.TryGetValues(IngressMark.Header, out var marks) && marks.Contains(MarkOf(machine.Id));
            }
            catch (HttpRequestException failure)
            {
                bool isRefused = failure.InnerException is SocketException { SocketErrorCode: SocketError.ConnectionRefused };
                return isRefused ? false : null;
            }
            catch (Exception failure) when (failure is OperationCanceledException or UriFormatException or ArgumentException)
            {
                return null;
            }
        }
    }
}
