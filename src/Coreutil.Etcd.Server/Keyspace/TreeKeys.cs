using Coreutil.Core.Go;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.Keyspace;

/// <summary>
/// Tells which keys both APIs share, and their paths in the tree of v2. A key with a slash at its beginning is its own path. A bare key,
/// which has none, lies below <see cref="BareDirectory"/>, because some clients, such as Traefik, can use no other keys.
/// </summary>
internal static class TreeKeys
{
    private const string BareDirectory = "/_v3";
    private const string BarePrefix = BareDirectory + "/";

    /// <summary>The name of a discovery token is its secret, and v3 has no hidden keys. So these keys exist only for v2.</summary>
    public static bool IsDiscoveryKey(ReadOnlySpan<byte> key) => key.StartsWith("/_etcd/registry/"u8);

    /// <summary>True if a URL of the v2 API can name the key.</summary>
    public static bool HasPath(ReadOnlySpan<byte> key)
    {
        var components = IsBare(key) ? key : key[1..];
        int depth = components.Count((byte)'/') + (IsBare(key) ? 2 : 1);
        if (depth > KeyPath.MaximumDepth || key.StartsWith("/_v3/"u8))
        {
            return false;
        }

        foreach (var component in components.Split((byte)'/'))
        {
            if (components[component] is [] or [(byte)'.'] or [(byte)'.', (byte)'.'])
            {
                return false;
            }
        }

        return true;
    }

    public static KeyPath PathOf(ReadOnlySpan<byte> key) => KeyPath.Parse(TextOf(key));

    /// <summary>Returns the text of the key's path.</summary>
    public static string TextOf(ReadOnlySpan<byte> key) => (IsBare(key) ? BarePrefix : "") + RawText.Decode(key);

    public static byte[] KeyOf(string path) =>
        RawText.Encode(path.StartsWith(BarePrefix, StringComparison.Ordinal) ? path[BarePrefix.Length..] : path);

    /// <summary>Returns the name by which roles know a path. The directory of all bare keys has the empty name.</summary>
    public static string NameForRoles(string path) => path == BareDirectory ? "" : RawText.Decode(KeyOf(path));

    /// <summary>Returns the keys that go with a directory, also those without a path.</summary>
    public static KeyRange[] Below(string directory) => directory switch
    {
        "/" => [KeyRange.All],
        BareDirectory => [new([], "/"u8.ToArray()), new("0"u8.ToArray(), null)],
        _ => [KeyRange.WithPrefix([.. KeyOf(directory), (byte)'/'])],
    };

    /// <summary>Returns the file above the path that a directory would have to replace, or null.</summary>
    public static (KeyPath Path, StoreNode File)? FindFileAbove(StoreNode root, KeyPath path)
    {
        var node = root;
        for (int depth = 1; depth < path.Length; depth++)
        {
            node = node.Children!.Find(path.Components[depth - 1]);
            if (node is not { IsDirectory: true })
            {
                return node is null ? null : (KeyPath.Parse(path.Prefix(depth)), node);
            }
        }

        return null;
    }

    private static bool IsBare(ReadOnlySpan<byte> key) => key is not [(byte)'/', ..];
}
