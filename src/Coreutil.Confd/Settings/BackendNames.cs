using System.Collections.Immutable;

namespace Coreutil.Confd.Settings;

/// <summary>The backends of upstream confd and of its fork.</summary>
public static class BackendNames
{
    /// <summary>The backends that both forms of a call have.</summary>
    public static ImmutableArray<string> Supported { get; } = ["etcd", "etcdv3", "consul", "redis", "env", "file"];

    /// <summary>The fork gives these other keys or other credentials, so its form would silently mean something else.</summary>
    public static ImmutableArray<string> OnlyOfUpstream { get; } = ["vault", "ssm"];

    public static ImmutableArray<string> Unsupported { get; } = ["zookeeper", "dynamodb", "rancher", "acm", "secretsmanager", "imds"];

    public static bool IsKnown(string name) => Supported.Contains(name) || OnlyOfUpstream.Contains(name) || Unsupported.Contains(name);

    public static string Refusal(string name) => OnlyOfUpstream.Contains(name)
        ? $"backend {name} is not supported in the form of the fork: call confd with -backend {name}, which follows confd 0.16"
        : $"backend {name} is not supported by this confd; it has etcd, etcdv3, consul, redis, vault, ssm, env and file";
}
