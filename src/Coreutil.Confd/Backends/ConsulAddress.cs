using Coreutil.Confd.Settings;
using Coreutil.Core.Net;

namespace Coreutil.Confd.Backends;

/// <summary>The rules for the address of a node of Consul.</summary>
internal static class ConsulAddress
{
    /// <summary>A path is allowed, because a proxy may serve Consul below one.</summary>
    /// <exception cref="ConfdException">Requests to this address would get other keys than the user means.</exception>
    public static Uri Checked(Uri node, Action<string> warn)
    {
        string name = NodeAddress.NameByHost(node.OriginalString);

        // Consul would take the second /v1/kv/ for a part of the key, and find nothing.
        if (!UnixUrl.Is(node) && (node.AbsolutePath + "/").Contains("/v1/kv/", StringComparison.Ordinal))
        {
            throw new ConfdException($"consul: {name} has /v1/kv in its path: end the address before it, because confd adds it itself");
        }

        if (node.Query.Length == 0 && node.Fragment.Length == 0)
        {
            return node;
        }

        warn($"consul: {name} has a query, which confd does not send: remove it, set {ConsulToken.Variable} for a token, "
            + "and name a node of the wanted datacenter");
        return new Uri(WithoutQuery(node.OriginalString));
    }

    /// <summary>A query may hold a token, so it must not reach the log.</summary>
    public static string WithoutQuery(string node) => node.Split('?', '#')[0];
}
