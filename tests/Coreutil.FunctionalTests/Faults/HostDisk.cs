using System.Diagnostics;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.FunctionalTests.Faults;

/// <summary>
/// An ext4 or XFS on a loop image, which fails like a real disk. Each fault first proves that it meets this image, because it would be the
/// end of the machine that runs the tests if it met that machine's own file system.
/// </summary>
internal sealed partial class HostDisk : IAsyncDisposable
{
    // FIFREEZE, FITHAW, EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH, which are the same on XFS, x86-64 and arm64.
    private const uint Freeze = 0xC0045877;
    private const uint Thaw = 0xC0045878;
    private const uint Shutdown = 0x8004587D;
    private const uint WithoutLogFlush = 2;

    private readonly string _image;
    private readonly bool _isXfs;
    private bool _isMounted;

    /// <summary>A file on the disk while it hangs. The way back must not depend on what is mounted at its path by then.</summary>
    private SafeFileHandle? _frozen;

    private HostDisk(string mountPoint, string fileSystem) =>
        (MountPoint, _image, _isXfs) = (mountPoint, $"{mountPoint}.img", fileSystem == "xfs");

    public string MountPoint { get; }

    /// <summary>A synced file. The faults reach the disk through it, and it proves each power cut.</summary>
    private string Canary => $"{MountPoint}/canary";

    private string Ballast => $"{MountPoint}/ballast";

    /// <summary>Creates the directory, and beside it the image, which takes only the space that is written.</summary>
    /// <param name="fileSystem">ext4 or xfs. Only ext4 can be made read-only.</param>
    public static async Task<HostDisk> CreateAsync(string mountPoint, string fileSystem = "ext4")
    {
        Assert.SkipUnless(Environment.UserName == "root" && File.Exists("/dev/loop-control"), "disks of hosts need root and loop devices");
        string mkfs = PeerFiles.Command($"mkfs.{fileSystem}");
        var disk = new HostDisk(mountPoint, fileSystem);
        string options = disk._isXfs ? "" : "-E lazy_itable_init=1,lazy_journal_init=1";
        try
        {
            await Published.ShellAsync($"""
                set -o noclobber
                : >{disk._image}
                truncate -s 4G {disk._image}
                {mkfs} -q {options} {disk._image}
                """);
            await disk.MountAsync();
            await File.WriteAllTextAsync(disk.Canary, "synced");
            await disk.SyncAsync();
            return disk;
        }
        catch
        {
            await disk.DisposeAsync();
            throw;
        }
    }

    public Task SyncAsync() => Published.ShellAsync($"sync --file-system {MountPoint}");

    /// <summary>Each write waits from now on, and no signal ends its process.</summary>
    public async Task HangAsync()
    {
        var (file, _) = await OpenOwnAsync();
        try
        {
            Control(file, Freeze);
            _frozen = file;
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>Does nothing unless the disk hangs.</summary>
    public void Resume()
    {
        using var file = _frozen;
        _frozen = null;
        if (file is not null)
        {
            Control(file, Thaw);
        }
    }

    /// <summary>Also takes the blocks that are reserved for root.</summary>
    public async Task FillAsync()
    {
        await FindOwnDeviceAsync();

        // fallocate keeps what it got before it failed, but leaves some blocks.
        var outcome = await Published.RunAsync("bash", ["-c", $"fallocate -l 4G {Ballast}; LC_ALL=C head -c 1G /dev/zero >>{Ballast}"]);
        Assert.Contains("No space left on device", outcome.Error, StringComparison.Ordinal);
    }

    public async Task MakeRoomAsync()
    {
        await FindOwnDeviceAsync();
        File.Delete(Ballast);
    }

    /// <summary>ext4 meets an error, and refuses all writes until <see cref="RepairAsync"/>.</summary>
    public async Task MakeReadOnlyAsync() =>
        await File.WriteAllTextAsync($"/sys/fs/ext4/{await FindOwnDeviceAsync()}/trigger_fs_error", "a fault of a test");

    /// <summary>Checks the file system and mounts it again, as a boot does. No program may use the disk.</summary>
    public async Task RepairAsync()
    {
        await UnmountAsync();

        // The exit code 1 means that errors were corrected.
        await Published.ShellAsync($"{PeerFiles.Command("e2fsck")} -p {_image} || [ $? = 1 ]");
        await MountAsync();
    }

    /// <summary>Drops all that was not synced, and mounts the disk again. This tears and reorders no sectors.</summary>
    /// <param name="endUsers">Ends the programs that use the disk. An earlier end would sync it, by unmounting their overlay.</param>
    public async Task CutPowerAsync(Func<Task> endUsers)
    {
        Resume();
        using (var file = (await OpenOwnAsync()).File)
        {
            // The canary keeps its size, so this also works on a full disk.
            using var canary = File.OpenHandle(PathOf(file), FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
            RandomAccess.Write(canary, "cached"u8, fileOffset: 0);
            Control(file, Shutdown, WithoutLogFlush);
        }

        await endUsers();
        await UnmountAsync();
        await MountAsync();
        Assert.True(await File.ReadAllTextAsync(Canary) == "synced", $"an unsynced write to {Canary} has survived the power cut");
    }

    public async ValueTask DisposeAsync()
    {
        Resume();
        await UnmountAsync();
    }

    private static string PathOf(SafeFileHandle file) => $"/proc/{Environment.ProcessId}/fd/{file.DangerousGetHandle()}";

    private static void Control(SafeFileHandle file, uint request, uint argument = 0)
    {
        int result = Ioctl((int)file.DangerousGetHandle(), request, ref argument);
        if (result != 0)
        {
            throw new IOException($"ioctl {request:X} on a host's disk has failed: {Marshal.GetLastPInvokeErrorMessage()}");
        }
    }

    [LibraryImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    private static partial int Ioctl(int descriptor, nuint request, ref uint argument);

    private async Task<string> FindOwnDeviceAsync()
    {
        var (file, device) = await OpenOwnAsync();
        file.Dispose();
        return device;
    }

    /// <summary>Opens the canary, and refuses it unless its st_dev is a loop device that has this disk's image behind it.</summary>
    private async Task<(SafeFileHandle File, string Device)> OpenOwnAsync()
    {
        var file = File.OpenHandle(Canary, share: FileShare.ReadWrite);
        var outcome = await Published.RunAsync("bash", ["-ec", $"""
            device=$(realpath -e /sys/dev/block/$(stat -L -c %Hd:%Ld {PathOf(file)}))
            [ "$(cat $device/loop/backing_file)" -ef {_image} ]
            basename $device
            """]);
        if (outcome.ExitCode != 0)
        {
            file.Dispose();
            throw new InvalidOperationException($"{MountPoint} gets no fault, because it is not the loop device of {_image}");
        }

        return (file, outcome.Output.Trim());
    }

    /// <summary>The loop device detaches itself with its last mount.</summary>
    private async Task MountAsync()
    {
        string options = _isXfs ? "-t xfs -o loop" : "-t ext4 -o loop,errors=remount-ro,noinit_itable";
        await Published.ShellAsync($"mkdir {MountPoint}; mount {options} {_image} {MountPoint}");
        _isMounted = true;
    }

    /// <summary>Each host that has booted since the mount has a copy of it. The removal of the directory ends those.</summary>
    private async Task UnmountAsync()
    {
        if (!_isMounted)
        {
            return;
        }

        await Published.ShellAsync($"umount --lazy {MountPoint}; rmdir {MountPoint}");
        _isMounted = false;
        var waited = Stopwatch.StartNew();
        while (await Published.ShellAsync($"losetup --associated {_image}") is { Length: > 0 } device)
        {
            Assert.True(waited.Elapsed < TimeSpan.FromMinutes(1), $"a program still uses the disk {device}");
            await Polling.PauseAsync(waited.Elapsed);
        }
    }
}
