using System.Text;
using System.Text.Unicode;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.V2;
using Google.Protobuf;

namespace Coreutil.Etcd.Server.Import;

/// <summary>The users and roles in a database of etcd 3. README.md has the format.</summary>
internal sealed class UpstreamAccounts
{
    private const ulong OnlyRead = 0;
    private const ulong OnlyWrite = 1;

    private readonly Dictionary<string, AuthUser> _users = new(StringComparer.Ordinal);
    private readonly Dictionary<string, RangeGrant[]> _roles = new(StringComparer.Ordinal);
    private bool _isEnabled;

    /// <summary>Upstream demands the user root before it turns authentication on.</summary>
    public bool IsComplete => !_isEnabled || _users.ContainsKey(AuthUser.Root);

    /// <summary>The new name of a role guest, or null. This etcd would give that role to all clients without a login.</summary>
    public string? NameOfGuests
    {
        get
        {
            string name = AuthRole.Guest;
            while (_roles.ContainsKey(name))
            {
                name += "-users";
            }

            return name == AuthRole.Guest ? null : name;
        }
    }

    /// <summary>Takes an entry of any bucket, and ignores those that are not about accounts.</summary>
    /// <exception cref="InvalidDataException">The entry is damaged.</exception>
    public void Add(string bucket, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        switch (bucket)
        {
            case "auth" when key.SequenceEqual("authEnabled"u8):
                _isEnabled = !value.SequenceEqual([(byte)0]);
                break;
            case "authUsers":
                var user = ProtoMessage.Parse(value.ToArray());
                var roles = user.AllBytes(3).Select(role => NameOf(role.Span));
                _users[NameOf(key)] = new(NameOf(key), Encoding.ASCII.GetString(user.Bytes(2).Span), [.. roles]) { IsOfV3 = true };
                break;
            case "authRoles":
                _roles[NameOf(key)] = [.. ProtoMessage.Parse(value.ToArray()).AllBytes(2).Select(ProtoMessage.Parse).Select(GrantOf)];
                break;
        }
    }

    public StoreNode ToTree()
    {
        if (_users.Count == 0 && _roles.Count == 0)
        {
            return StoreNode.Root;
        }

        string guests = NameOfGuests ?? AuthRole.Guest;
        string Rename(string role) => role == AuthRole.Guest ? guests : role;

        var users = _users.Values.Select(user => user with { Roles = [.. user.Roles.Select(Rename)] });
        var roles = _roles.Select(role => RangeGrant.RoleWith(Rename(role.Key), role.Value));
        return AuthStore.TreeOf(users, roles, _isEnabled);
    }

    private static string NameOf(ReadOnlySpan<byte> bytes) =>
        !bytes.IsEmpty && Utf8.IsValid(bytes) ? Encoding.UTF8.GetString(bytes) : throw new InvalidDataException();

    private static RangeGrant GrantOf(ProtoMessage permission) => new(
        ByteString.CopyFrom(permission.Bytes(2).Span),
        ByteString.CopyFrom(permission.Bytes(3).Span),
        Reads: permission.Number(1) != OnlyWrite,
        Writes: permission.Number(1) != OnlyRead);
}
