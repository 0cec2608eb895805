using System.Net.Sockets;
using System.Runtime.InteropServices;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Net;
using Coreutil.Fleet.Settings;

namespace Coreutil.Fleet.Api.Server;

/// <summary>Prepares the file of a unix socket: removes a stale file before listening, and sets the permissions afterwards.</summary>
internal static class SocketFile
{
    /// <summary>The mode of a socket that its owner and its group may use.</summary>
    public const UnixFileMode ForGroup = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.GroupWrite;

    private const uint SameOwner = uint.MaxValue;

    /// <summary>Removes the socket file that a killed process left. It keeps the file if another process answers on it.</summary>
    /// <exception cref="FleetStartException">Another process uses the socket, or the directory cannot be used.</exception>
    public static async Task ClearAsync(Uri address, CancellationToken cancel)
    {
        string path = address.AbsolutePath;
        try
        {
            Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            await UnixSocket.RemoveStaleAsync(path, cancel);
        }
        catch (Exception failure) when (failure is IOException or SocketException or UnauthorizedAccessException)
        {
            throw new FleetStartException($"cannot listen on {address.OriginalString}: {failure.Reason()}; choose another address with listen", failure);
        }
    }

    /// <exception cref="FleetStartException">The group does not exist, or this process may not assign the file to it.</exception>
    public static void SetRights(string path, string? group, UnixFileMode? mode)
    {
        if (group is not null && LibC.ChangeOwner(LibC.WorkingDirectory, path, SameOwner, GroupOf(group, path), flags: 0) != 0)
        {
            throw new FleetStartException($"cannot give {path} to the group {group}: {Marshal.GetLastPInvokeErrorMessage()}");
        }

        if (mode is not null)
        {
            File.SetUnixFileMode(path, mode.Value);
        }
    }

    /// <summary>Duplicates the descriptor of a socket. The duplicate stays open when a server closes its own.</summary>
    public static int Duplicate(int descriptor)
    {
        int copy = LibC.FileControl(descriptor, LibC.DuplicateCloseOnExec, 0);
        return copy >= 0 ? copy : throw new FleetStartException($"cannot use descriptor {descriptor} of the service manager: {Marshal.GetLastPInvokeErrorMessage()}");
    }

    private static uint GroupOf(string name, string path)
    {
        const string Database = "/etc/group";
        return UserDatabase.TryFindId(Database, name)
            ?? throw new FleetStartException(
                $"cannot give {path} to the group {name}, which is not in {Database}: add it, or correct listen or socket_group");
    }
}
