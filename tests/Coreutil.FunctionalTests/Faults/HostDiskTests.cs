namespace Coreutil.FunctionalTests.Faults;

/// <summary>The guard of <see cref="HostDisk"/>. It meets only file systems that these tests have made.</summary>
public sealed class HostDiskTests
{
    [Theory]
    [InlineData("--bind other")]
    [InlineData("-t tmpfs tmpfs")]
    public async Task No_fault_reaches_another_file_system_at_the_path_of_the_disk(string stranger)
    {
        using var directory = new TemporaryDirectory();

        // The other disk ends last, because a host of another test can have a copy of the mount on top of the first.
        await using var other = await HostDisk.CreateAsync(directory["other"]);
        await using var disk = await HostDisk.CreateAsync(directory["disk"]);
        await Published.ShellAsync($"cd {directory.Path}; mount -o size=1M {stranger} disk");
        try
        {
            await Published.ShellAsync($"cd {disk.MountPoint}; touch canary ballast");
            Func<Task>[] faults =
            [
                disk.HangAsync, disk.FillAsync, disk.MakeRoomAsync, disk.MakeReadOnlyAsync,
                () => disk.CutPowerAsync(() => Task.CompletedTask),
            ];
            foreach (var fault in faults)
            {
                var refusal = await Assert.ThrowsAsync<InvalidOperationException>(fault);
                Assert.Contains("is not the loop device of", refusal.Message, StringComparison.Ordinal);
            }

            await Published.ShellAsync($"cd {disk.MountPoint}; rm ballast; echo works >file; sync file");
        }
        finally
        {
            await Published.ShellAsync($"umount --lazy {disk.MountPoint}");
        }
    }
}
