using System.Net;
using System.Net.Sockets;

namespace Coreutil.Cluster.Join;

/// <summary>Listens where the daemons will, so that a member can try the way there before anything changes.</summary>
internal sealed class TrialPorts : IDisposable
{
    private readonly List<TcpListener> _listeners = [];

    /// <param name="daemonsRun">The daemons of this machine may have the ports already, and then answer the trial.</param>
    public TrialPorts(ClusterMember member, bool daemonsRun)
    {
        HasPeerPort = Open(member.PeerPort);
        HasApiPort = Open(member.ApiPort);

        bool Open(int port)
        {
            bool isFree = TryListen(member.Listener, port);
            if (!isFree && daemonsRun)
            {
                // An etcd that was never set up has the port only on the loopback interface.
                TryListen(member.Address, port);
            }

            return isFree || daemonsRun;
        }
    }

    public bool HasPeerPort { get; }

    public bool HasApiPort { get; }

    /// <summary>Frees the ports. Closing is not enough, because a child process that is just starting has a copy of each socket.</summary>
    public void Dispose()
    {
        _listeners.FindAll(listener => listener.Server.IsBound).ForEach(listener => listener.Server.Shutdown(SocketShutdown.Both));
        _listeners.ForEach(listener => listener.Dispose());
    }

    private bool TryListen(IPAddress address, int port)
    {
        try
        {
            _listeners.Add(new(address, port));
            _listeners[^1].Start();
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
