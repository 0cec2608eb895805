using System.Collections.Immutable;

namespace Coreutil.Confd.Settings;

/// <summary>The backends of upstream confd and of its fork.</summary>
public static class BackendNames
{
    public static ImmutableArray<string> Supported { get; } = ["etcd", "etcdv3", "consul", "redis", "env", "file"];

    public static ImmutableArray<string> Unsupported { get; } =
        ["vault", "zookeeper", "dynamodb", "rancher", "ssm", "acm", "secretsmanager", "imds"];

    public static bool IsKnown(string name) => Supported.Contains(name) || Unsupported.Contains(name);

    public static string Refusal(string name) =>
        $"backend {name} is not supported by this confd; it has etcd, etcdv3, consul, redis, env and file";
}
