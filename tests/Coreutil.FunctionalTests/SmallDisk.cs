namespace Coreutil.FunctionalTests;

/// <summary>A small file system in memory, mounted on a directory. A test can fill it and free its space again.</summary>
internal sealed class SmallDisk : IAsyncDisposable
{
    private readonly string _directory;

    private SmallDisk(string directory) => _directory = directory;

    /// <summary>Skips the test if mount is not permitted.</summary>
    public static async Task<SmallDisk> MountAsync(string directory, string size)
    {
        Directory.CreateDirectory(directory);
        var mounted = await Published.RunAsync("mount", ["-t", "tmpfs", "-o", $"size={size}", "tmpfs", directory]);
        Assert.SkipUnless(mounted.ExitCode == 0, $"mount is not permitted: {mounted.Error}");
        return new(directory);
    }

    private string Ballast => Path.Combine(_directory, "ballast");

    /// <param name="leaving">The bytes that stay free.</param>
    public void FillUp(int leaving = 0)
    {
        using var file = new FileStream(Ballast, FileMode.Create, FileAccess.Write, FileShare.Read, bufferSize: 0);
        byte[] page = new byte[4096];
        try
        {
            for (; ; )
            {
                file.Write(page);
            }
        }
        catch (IOException)
        {
            file.SetLength(Math.Max(0, file.Length - leaving));
        }
    }

    public void MakeRoom() => File.Delete(Ballast);

    public async ValueTask DisposeAsync() => await Published.RunAsync("umount", ["-l", _directory]);
}
