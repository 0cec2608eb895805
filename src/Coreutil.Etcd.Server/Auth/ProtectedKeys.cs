using System.Collections.Immutable;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.V2;

namespace Coreutil.Etcd.Server.Auth;

/// <summary>
/// The keys of <c>--protected-keys</c>. Only root on this machine and users whose role allows it may write them and the keys below them. The member that
/// receives a request checks it, by the key that the store would change.
/// </summary>
internal sealed class ProtectedKeys(ImmutableArray<string> keys, AccessCheck access)
{
    private readonly ImmutableArray<KeyPath> _protected = [.. keys.Select(KeyPath.Parse)];

    public bool IsEmpty => _protected.IsEmpty;

    /// <summary>Returns an error, or null if the command is allowed.</summary>
    public async ValueTask<EtcdError?> RefuseAsync(Caller caller, StoreCommand command)
    {
        if (caller.Worker?.MayWrite(command) == true)
        {
            return null;
        }

        var path = KeyPath.Parse(command.Key);
        foreach (var key in caller.Worker is { } worker ? _protected.Add(worker.Guarded) : _protected)
        {
            bool isBelow = path.IsBelow(key);
            if ((isBelow || CanTakeAlong(command, path, key)) && !await access.MayWriteProtectedAsync(caller, path.Text, command.IsRecursive || !isBelow))
            {
                return Forbid(Explain(key, caller.Worker is not null));
            }
        }

        return Forbid(access.LimitsOf(caller)?.RefuseWrite(command));
    }

    /// <summary>Returns null without a reason.</summary>
    public static EtcdError? Forbid(string? reason) =>
        reason is null ? null : new(EtcdErrorCode.Unauthorized, reason, 0) { IsForbidden = true };

    public static string Explain(KeyPath key, bool isWorker) => !isWorker
        ? $"{key.Text} is protected (--protected-keys): write as root over the socket of --root-socket, or as a user with the right to it"
        : $"{key.Text} is protected, and a worker may change only its own state there: run the command on a member";

    /// <summary>
    /// Whether a command on a directory above also affects the key. The directory may be deleted or expire with its content, or a file may replace it. Creating
    /// an in-order key only adds a new key, and the root directory never changes.
    /// </summary>
    private static bool CanTakeAlong(StoreCommand command, KeyPath path, KeyPath key) =>
        !path.IsRoot && key.IsBelow(path) && command.Action != StoreAction.CreateInOrder;
}
