namespace Coreutil.Etcd.Client.V3;

/// <summary>The keys that a server has behind its v3 gateway.</summary>
public enum GatewayStore
{
    /// <summary>There is no gateway, as in etcd 2, and in coreutil's etcd while its v3 API is off.</summary>
    None,

    /// <summary>They are separate from those of the v2 API, as in upstream etcd 3.</summary>
    Own,

    /// <summary>They are those of the v2 API, as in coreutil's etcd.</summary>
    Shared,
}
