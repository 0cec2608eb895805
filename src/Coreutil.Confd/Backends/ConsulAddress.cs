using Coreutil.Confd.Settings;
using Coreutil.Core.Net;

namespace Coreutil.Confd.Backends;

/// <summary>The rules for the address of a node of Consul.</summary>
internal static class ConsulAddress
{
    /// <summary>A path is allowed, because a proxy may serve Consul below one.</summary>
    /// <exception cref="ConfdException">Requests to this address would get other keys than the user means.</exception>
    public static Uri Checked(Uri node)
    {
        string name = NodeAddress.NameByHost(node.OriginalString);
        if (node.Query.Length > 0 || node.Fragment.Length > 0)
        {
            throw new ConfdException(
                $"consul: {name} has a query, which confd does not send: remove it, set {ConsulToken.Variable} for a token, "
                + "and name a node of the wanted datacenter");
        }

        // Consul would take the second /v1/kv/ for a part of the key, and find nothing.
        if (!UnixUrl.Is(node) && node.AbsolutePath.Split('/').Contains("v1"))
        {
            throw new ConfdException($"consul: {name} has /v1 in its path: end the address before it, because confd adds /v1/kv/ itself");
        }

        return node;
    }
}
