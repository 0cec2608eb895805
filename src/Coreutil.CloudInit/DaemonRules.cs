using System.Collections.Immutable;

namespace Coreutil.CloudInit;

/// <summary>What a daemon accepts. The caller supplies it, because this library references neither etcd nor fleet.</summary>
/// <param name="Program">The name of the daemon in messages.</param>
/// <param name="Prefix">The start of all its variables, such as <c>ETCD_</c>.</param>
/// <param name="Variables">The names of its settings as variables.</param>
/// <param name="RefuseValue">Takes a variable and its value. Returns why the daemon does not start with it, or null.</param>
/// <param name="RefuseAll">Returns why the daemon does not start with these variables together, or null.</param>
/// <param name="FindWarnings">Returns what the daemon would log about one variable that it accepts.</param>
public sealed record DaemonRules(
    string Program,
    string Prefix,
    ImmutableArray<string> Variables,
    Func<string, string, string?> RefuseValue,
    Func<IReadOnlyDictionary<string, string>, string?> RefuseAll,
    Func<string, string, IEnumerable<string>> FindWarnings);

public sealed record Daemons(DaemonRules Etcd, DaemonRules Fleet);
