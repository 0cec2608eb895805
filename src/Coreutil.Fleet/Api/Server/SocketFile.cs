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

    /// <summary>Returns the failure, or null. A socket that cannot get its group gains no right, because another group has it.</summary>
    /// <param name="chooseMode">Receives the present mode.</param>
    public static string? TrySetRights(string path, string? group, Func<UnixFileMode, UnixFileMode> chooseMode)
    {
        try
        {
            var present = File.GetUnixFileMode(path);
            string? failure = group is null ? null : TrySetGroup(path, group);
            File.SetUnixFileMode(path, failure is null ? chooseMode(present) : chooseMode(present) & present);
            return failure;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return $"cannot set the rights of {path}: {failure.Reason()}";
        }
    }

    /// <summary>Duplicates the descriptor of a socket. The duplicate stays open when a server closes its own.</summary>
    public static int Duplicate(int descriptor)
    {
        int copy = LibC.FileControl(descriptor, LibC.DuplicateCloseOnExec, 0);
        return copy >= 0 ? copy : throw new FleetStartException($"cannot use descriptor {descriptor} of the service manager: {Marshal.GetLastPInvokeErrorMessage()}");
    }

    private static string? TrySetGroup(string path, string name)
    {
        const string Database = "/etc/group";
        if (UserDatabase.TryFindId(Database, name) is not { } group)
        {
            return $"cannot give {path} to the group {name}, which is not in {Database}: add it, or correct listen or socket_group";
        }

        return LibC.ChangeOwner(LibC.WorkingDirectory, path, SameOwner, group, flags: 0) == 0
            ? null
            : $"cannot give {path} to the group {name}: {Marshal.GetLastPInvokeErrorMessage()}";
    }
}
