using System.Collections.Concurrent;
using System.Net;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Etcd.Server.Settings;
using Microsoft.AspNetCore.Connections;

namespace Coreutil.Etcd.Server.Auth;

/// <summary>Asks the kernel once for each TCP connection who has made it, and marks it with that <see cref="LocalCaller"/>.</summary>
/// <param name="fleetSocket">Whoever may write to this file through its group is an administrator.</param>
internal sealed class CallerLookup(string fleetSocket)
{
    private const int MostGroups = 50_000;
    private const int WrittenByGroup = 0x10;

    private static readonly EnumerationOptions _allLevels = new() { RecurseSubdirectories = true, AttributesToSkip = 0 };

    /// <summary>The directories by their inodes, which the kernel never uses again. Null: this process cannot see the group.</summary>
    private readonly ConcurrentDictionary<ulong, string?> _groups = new();
    private readonly UserDatabase _users = new();
    private readonly (string Top, string Own)? _hierarchy = FindHierarchy();

    public static CallerLookup? For(EtcdConfig config) => config.FleetSocket is { } socket ? new(socket) : null;

    /// <param name="isBridge">The port is one for containers.</param>
    public ConnectionDelegate Recognize(ConnectionDelegate next, bool isBridge) => connection =>
    {
        if (connection is { RemoteEndPoint: IPEndPoint client, LocalEndPoint: IPEndPoint server })
        {
            connection.Features.Set(Identify(client, server, isBridge));
        }

        return next(connection);
    };

    /// <summary>Returns null for a client on another host.</summary>
    internal LocalCaller? Identify(IPEndPoint client, IPEndPoint server, bool isBridge)
    {
        if (TcpPeer.Of(client, server) is { } peer)
        {
            return Describe(peer);
        }

        if (IPAddress.IsLoopback(client.Address) || IPAddress.IsLoopback(server.Address) || client.Address.Equals(server.Address))
        {
            return new(CallerKind.Unknown);
        }

        return isBridge ? new(CallerKind.BridgedContainer) : null;
    }

    private static (string Top, string Own)? FindHierarchy()
    {
        var own = new ControlGroupMounts().GroupsOf(Environment.ProcessId).FirstOrDefault(group => group.Controllers.Length == 0);
        return own is null
            ? null
            : (MountEntry.Read().First(mount => mount.Type == "cgroup2" && mount.Contains(own.Directory)).Point, own.Directory);
    }

    private LocalCaller Describe(TcpPeer peer)
    {
        try
        {
            var user = peer.User == 0 ? null : _users.TryFindUser($"{peer.User}");
            var listed = user?.Name == $"{peer.User}" ? null : user;
            bool isAdministrator = LocalRoot.IsTrusted(peer.User) || (listed is not null && IsInGroup(listed));
            return ProcessPlace.Describe(FindGroup(peer.ControlGroup), _hierarchy?.Own ?? "", listed, isAdministrator);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return new(CallerKind.Unknown);
        }
    }

    private bool IsInGroup(UserEntry user) =>
        FileStatus.Of(fleetSocket) is { } socket && (socket.Mode & WrittenByGroup) != 0
        && (user.GroupId == socket.Group || _users.GroupsOf(user.Name).Contains(socket.Group));

    /// <summary>Only root may open a group by its number, so the first client from a new group costs a walk through all of them.</summary>
    private string? FindGroup(ulong inode)
    {
        if (_groups.TryGetValue(inode, out string? found) || inode == 0 || _hierarchy is not { } hierarchy)
        {
            return found;
        }

        if (_groups.Count > MostGroups)
        {
            _groups.Clear();
        }

        foreach (string directory in Directory.EnumerateDirectories(hierarchy.Top, "*", _allLevels))
        {
            if (FileStatus.Of(directory) is { } status)
            {
                _groups[status.Inode] = directory;
                found = status.Inode == inode ? directory : found;
            }
        }

        return _groups[inode] = found;
    }
}
