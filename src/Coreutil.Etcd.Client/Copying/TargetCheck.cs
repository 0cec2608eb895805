using Coreutil.Core.Go;
using Coreutil.Etcd.Client.Grpc;
using Google.Protobuf;

namespace Coreutil.Etcd.Client.Copying;

/// <summary>The conditions that a target must meet before a copy writes anything. Each method throws a refusal.</summary>
internal static class TargetCheck
{
    /// <summary>Only the user root may exist, so that a target can be protected from its start.</summary>
    public static async Task DemandEmptyAsync(Store target, CancellationToken cancel)
    {
        var request = ByteRange.All.ToRead();
        (request.Limit, request.KeysOnly) = (1, true);
        var keys = await target.Client.RangeAsync(request, cancel);
        long[] leases = await target.ListLeasesAsync(cancel);
        string[] content =
        [
            .. keys.Kvs.Select(key => $"the key {GoQuote.Quote(key.Key.ToStringUtf8())}"),
            .. leases.Select(lease => $"the lease {lease:x16}"),
            .. target.Accounts.Roles.Keys.Select(role => $"the role {role}"),
            .. target.Accounts.Users.Keys.Where(user => user != AuthSwitch.Root).Select(user => $"the user {user}"),
        ];
        if (content is [var first, ..])
        {
            throw new CopyException($"it is not empty, because it has {first}: start a cluster with empty data directories");
        }
    }

    /// <summary>coreutil keeps one prefix for its discovery service.</summary>
    public static async Task DemandWritableKeysAsync(Store source, Store target, CancellationToken cancel)
    {
        const string Reserved = "/_etcd/registry/";
        var request = ByteRange.WithPrefix(ByteString.CopyFromUtf8(Reserved)).ToRead();
        request.CountOnly = true;
        if (target.IsCoreutil && (await source.Client.RangeAsync(request, cancel)).Count > 0)
        {
            throw new CopyException($"it reserves {Reserved} for discovery: delete or rename the keys that the source has there");
        }
    }

    /// <summary>The copy must be able to log in after it has switched authentication on.</summary>
    public static void DemandLogin(Store source, Store target)
    {
        if (!source.Accounts.IsOn || target.Accounts.IsOn)
        {
            return;
        }

        if (target.Accounts.Users.Count > 0)
        {
            throw new CopyException("it has a user root, but authentication is off: switch it on, or delete that user");
        }

        if (target.Client.Options is not { Username: AuthSwitch.Root, Password.Length: > 0 })
        {
            throw new CopyException("authentication is on in the source, so the target needs a password: give --dest-user root:PASSWORD");
        }
    }

    /// <summary>Flags of the source cannot be copied, so the target must have them, or authentication.</summary>
    public static async Task DemandProtectionAsync(Store source, Store target, CancellationToken cancel)
    {
        const string Otherwise = "switch its authentication on, or give --allow-open";
        bool hasGuests = source.AdmitsGuests && target.IsCoreutil && source.Accounts.Roles.ContainsKey(StoreCopy.Guest);
        if ((source.Accounts.IsOn || target.Accounts.IsOn) && !hasGuests)
        {
            return;
        }

        if (source.Details?.ProtectedKeys.Except(target.Details?.ProtectedKeys ?? []).FirstOrDefault() is { } open)
        {
            throw new CopyException($"only the source protects {open}: start the target with --protected-keys, {Otherwise}");
        }

        if (await source.DemandsCertificateAsync(cancel) && !await target.DemandsCertificateAsync(cancel))
        {
            throw new CopyException($"only the source demands a client certificate: start the target with --client-cert-auth, {Otherwise}");
        }
    }
}
