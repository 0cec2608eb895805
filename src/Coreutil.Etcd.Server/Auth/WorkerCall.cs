using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.V2;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Auth;

/// <summary>
/// Marks a request that the proxy of a worker has forwarded. The proxy says if its client is not root there. Root of a worker could hide
/// that, and would gain nothing, because it has the proxy's key anyway.
/// </summary>
internal sealed class WorkerCall(string worker, bool isRoot, IPeerRules rules)
{
    public const string GuestHeader = "X-Etcd-Guest";

    public KeyPath Guarded { get; } = KeyPath.Parse(rules.GuardedKey);

    public string Id => worker;

    public bool IsRoot => isRoot;

    /// <summary>The client of the proxy. Null if it uses root's socket, or is on another host.</summary>
    public LocalCaller? Client { get; private init; }

    public static void Mark(HttpContext context, string worker, IPeerRules rules)
    {
        var headers = context.Request.Headers;
        var client = (string?)headers[LocalCaller.Header] is { } described ? LocalCaller.Parse(described) : null;
        context.Features.Set(new WorkerCall(worker, isRoot: !headers.ContainsKey(GuestHeader), rules) { Client = client });
    }

    /// <summary>True if the worker needs no user of etcd for this key. <see cref="MayWrite"/> still decides about a change.</summary>
    public bool IsEntitledTo(string key) => isRoot && KeyPath.Parse(key).IsBelow(Guarded);

    public bool MayWrite(StoreCommand command)
    {
        bool isPlain = command is { IsDirectory: false, IsRecursive: false, IsRefresh: false, Action: not StoreAction.CreateInOrder };
        if (!isPlain || !IsEntitledTo(command.Key))
        {
            return false;
        }

        string? value = command.Action is StoreAction.Delete or StoreAction.CompareAndDelete ? null : command.Value.ToString();
        return rules.MayWrite(worker, new(KeyPath.Parse(command.Key).Text, value, command.PrevValue.ToString()));
    }
}
