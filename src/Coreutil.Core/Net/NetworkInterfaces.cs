using System.Net.NetworkInformation;

namespace Coreutil.Core.Net;

/// <summary>Lists the network interfaces of this machine, also in the situations in which .NET's own list throws.</summary>
public static class NetworkInterfaces
{
    private const int MostTries = 20;

    /// <summary>.NET reads /etc/resolv.conf with the interfaces, and throws if the directory is missing, as in some containers.</summary>
    public static NetworkInterface[] List() => Directory.Exists("/etc") ? ListWith(NetworkInterface.GetAllNetworkInterfaces) : [];

    /// <summary>
    /// The kernel lists the links and their addresses in two steps. If a link comes or goes between them, as with each start of a
    /// container, .NET reads an invalid address.
    /// </summary>
    internal static NetworkInterface[] ListWith(Func<NetworkInterface[]> list)
    {
        for (int tries = 1; tries < MostTries; tries++)
        {
            try
            {
                return list();
            }
            catch (ArgumentException)
            {
                // The next list has both steps from the same moment.
            }
        }

        return list();
    }
}
