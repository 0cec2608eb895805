using System.IO.MemoryMappedFiles;
using Coreutil.Fleet.Backups.Work;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Fleet.Backups;

/// <summary>The proof for each file system of <see cref="LiveCopy.IsProven"/>, on a disk of its own.</summary>
[SystemTest]
public sealed class LiveCopyTests : IAsyncDisposable
{
    private const string Tree = """
        mkdir -p db/{one,two,gone/deep,renamed,private,becomes-file,shrinks}; cd db
        for name in still written deleted a b linked becomes-directory {one,two,gone/deep,renamed,shrinks}/file $'odd\n\xff' ./-r; do
          echo $RANDOM$RANDOM | md5sum >"$name"
        done
        touch -r a b; touch -r one/file two/file
        ln linked second; ln renamed/file outer; ln -s one link; head -c 8192 /dev/zero >mapped
        """;

    private const string Changes = """
        cd db; swap() { mv $1 spare; mv $2 $1; mv spare $2; }
        touch -r written ../time; printf X | dd of=written conv=notrunc status=none; touch -r ../time written
        swap a b; swap one two; mv renamed moved; rm -r deleted gone shrinks/file becomes-*; chmod 700 private
        mkdir -p becomes-directory/new; echo new | tee becomes-file becomes-directory/new/file ./-r $'odd\n\xff' >>linked
        ln -sfn two link; mkfifo pipe
        """;

    private const string Listing = @"find . -printf '%p %y %m %n %T@ %l\n' -type f -exec md5sum {} + | sort";

    private readonly string _root = Directory.CreateTempSubdirectory("live-copy").FullName;
    private readonly FileTools _files = new(TimeProvider.System, CancellationToken.None);

    private string Source => $"{_root}/disk/db";

    private string Copy => $"{_root}/disk/copy";

    public async ValueTask DisposeAsync() => await _files.RunAsync("sh", "-c", $"umount -l {_root}/disk; rm -rf {_root}");

    [Theory]
    [InlineData("ext4")]
    [InlineData("xfs")]
    [InlineData("btrfs")]
    public async Task The_pause_copies_only_the_changes_and_misses_none(string type)
    {
        await MountAsync($"truncate -s 320M ../image; {PeerFiles.Command($"mkfs.{type}")} -q ../image; mount -o loop ../image .", type);

        string before = await CopyDuringChangesAsync();

        Assert.True(LiveCopy.IsProven(Source));
        Assert.Equal(await ShellAsync($"cd db; {Listing}"), await ShellAsync($"cd copy; {Listing}"));
        Assert.Equal(before, await ShellAsync("stat -c %i%z copy/still"));
    }

    [Fact]
    public async Task On_tmpfs_it_would_miss_a_write_through_mmap()
    {
        await MountAsync("mount -t tmpfs disk .", "tmpfs");

        await CopyDuringChangesAsync();

        Assert.False(LiveCopy.IsProven(Source));
        Assert.NotEqual(await ShellAsync("md5sum <db/mapped"), await ShellAsync("md5sum <copy/mapped"));
    }

    [Fact]
    public async Task A_tree_that_was_replaced_as_a_whole_is_copied_again()
    {
        await MountAsync("mount -t tmpfs disk .", "tmpfs");

        await CopyDuringChangesAsync("mv db old; mkdir -m 750 db; echo new >db/still");

        Assert.Equal(await ShellAsync($"cd db; {Listing}"), await ShellAsync($"cd copy; {Listing}"));
    }

    /// <summary>Returns the stamp that an unchanged file had in the copy before the pause.</summary>
    private async Task<string> CopyDuringChangesAsync(string changes = Changes)
    {
        await ShellAsync(Tree);
        using var mapped = MemoryMappedFile.CreateFromFile($"{Source}/mapped");
        using var page = mapped.CreateViewAccessor();
        page.Write(0, 1);
        var copy = new LiveCopy(Source, Copy);

        // The list is told that the files are old, so the kernel's clock must at least tick.
        await ShellAsync("sleep 0.03");
        await copy.ListAsync(_files, DateTimeOffset.UtcNow.AddMinutes(1));
        await copy.CopyAsync(_files);
        string before = await ShellAsync("stat -c %i%z copy/still");
        page.Write(0, 2);
        await ShellAsync(changes);
        await copy.CatchUpAsync(_files);
        await copy.FinishAsync(_files);
        return before;
    }

    private async Task MountAsync(string commands, string type)
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess && File.Exists("/dev/loop-control"), "a disk needs root and loop devices");
        Assert.SkipUnless(File.ReadLines("/proc/filesystems").Any(line => line.Split('\t')[^1] == type), $"the kernel lacks {type}");
        Directory.CreateDirectory($"{_root}/disk");
        await ShellAsync(commands);
    }

    private Task<string> ShellAsync(string script) => _files.RunAsync("bash", "-ec", $"cd {_root}/disk\n{script}");
}
