namespace Coreutil.Etcd.Server.Settings;

/// <summary>The releases of upstream etcd that a member names as its own.</summary>
public static class ServerVersion
{
    public const string WithoutV3 = "2.3.8";

    /// <summary>That series has both APIs, and Kubernetes relies on the progress of watches only from 3.5.13 on.</summary>
    public const string WithV3 = "3.5.24";
}
