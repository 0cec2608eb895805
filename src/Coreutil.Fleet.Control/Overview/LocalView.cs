namespace Coreutil.Fleet.Overview;

/// <summary>What a machine knows without a quorum.</summary>
/// <param name="Name">Its host name.</param>
public sealed record LocalView(string Machine, string Name, EtcdHealth Etcd, LocalUnitRow[] Units);

public sealed record LocalUnitRow(string Name, string ActiveState, string SubState);
