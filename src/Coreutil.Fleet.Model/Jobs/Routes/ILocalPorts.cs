namespace Coreutil.Fleet.Jobs.Routes;

/// <summary>The ports of <c>Connect=</c> on this machine, as the agent sees them.</summary>
public interface ILocalPorts
{
    /// <summary>Returns when the port leads to the service.</summary>
    /// <exception cref="IOException">The port is in use, or the proxy does not run.</exception>
    Task OpenAsync(Connection connection, CancellationToken cancel);

    /// <summary>Closes all other ports. No port changes before the first call, so a new fleetd closes none of its predecessor.</summary>
    void Keep(IEnumerable<Connection> needed);
}
