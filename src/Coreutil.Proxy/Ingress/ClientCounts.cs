using System.Net;
using System.Net.Sockets;

namespace Coreutil.Proxy.Ingress;

/// <summary>Counts the open connections, so that one client cannot take them all.</summary>
internal sealed class ClientCounts(IngressLimits limits)
{
    private const int NetworkBytes = 8;
    private readonly Lock _lock = new();
    private readonly Dictionary<IPAddress, int> _clients = [];

    public int Open { get; private set; }

    public long Refused { get; private set; }

    public bool TryEnter(IPAddress address, bool isTrusted)
    {
        var client = ClientOf(address);
        lock (_lock)
        {
            int own = _clients.GetValueOrDefault(client);
            if (Open >= limits.Connections || (own >= limits.ConnectionsOfClient && !isTrusted))
            {
                Refused++;
                return false;
            }

            _clients[client] = own + 1;
            Open++;
            return true;
        }
    }

    public void Leave(IPAddress address)
    {
        var client = ClientOf(address);
        lock (_lock)
        {
            Open--;
            if (--_clients[client] == 0)
            {
                _clients.Remove(client);
            }
        }
    }

    /// <summary>One client may use all addresses of a /64.</summary>
    public static IPAddress ClientOf(IPAddress address) => address.AddressFamily == AddressFamily.InterNetwork
        ? address
        : new([.. address.GetAddressBytes()[..NetworkBytes], .. new byte[NetworkBytes]]);
}
