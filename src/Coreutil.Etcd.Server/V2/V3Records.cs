using System.Security.Cryptography;

namespace Coreutil.Etcd.Server.V2;

/// <summary>What the cluster space records about the v3 API.</summary>
internal static class V3Records
{
    private const string SecretName = "v3_secret";
    private const string SwitchName = "v3_enabled";
    private const int SecretBytes = 32;

    /// <summary>
    /// The first step of the switch. It has an old command format, and tells the members that those who have never started do not hold up
    /// the second step.
    /// </summary>
    public static StoreCommand CreateSecret(DateTimeOffset now) => new(StoreAction.Create, $"/{SecretName}", now)
    {
        Space = StoreSpace.Cluster,
        Value = MakeSecret(),
    };

    /// <summary>Returns the key that signs tokens, or null before the switch has begun.</summary>
    public static byte[]? SecretOf(StoreView view) => view.Cluster.Find([SecretName])?.Content.Array;

    public static StoreView WithOtherSecret(StoreView view) => SecretOf(view) is null ? view : WithSecret(view, MakeSecret());

    public static StoreView WithSecret(StoreView view, string secret) =>
        view with { Cluster = view.Cluster.With([SecretName], StoreNode.File(secret, view.Index, deadline: null)) };

    /// <summary>The reader of a snapshot learns from this record that the keys of v3 follow.</summary>
    public static bool HasSwitch(StoreView view) => view.Cluster.Find([SwitchName]) is not null;

    public static StoreView WithSwitch(StoreView view) =>
        view with { Cluster = view.Cluster.With([SwitchName], StoreNode.File("true", view.Index, deadline: null)) };

    private static string MakeSecret() => Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(SecretBytes));
}
