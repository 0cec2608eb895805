using System.Diagnostics;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Exec;
using Coreutil.Tests.Supervisor;

namespace Coreutil.Tests.Core.Linux;

/// <summary>The supervisor works as root in the directory of a user, and this user has prepared it for an attack.</summary>
public sealed class HeldPathTests : IDisposable
{
    private const uint User = 65534;
    private const uint Other = 65533;

    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-").FullName;

    public HeldPathTests()
    {
        HostileServiceTests.SkipUnlessRoot();
        Directory.CreateDirectory(At("user"));
        Directory.CreateDirectory(At("root"));
        File.WriteAllText(At("root/secret"), "secret");
        Own("user");
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("root", false)]
    [InlineData("user/own", true)]
    public void A_link_of_a_user_is_followed_only_to_files_of_the_same_user(string target, bool isFollowed)
    {
        Directory.CreateDirectory(At("user/own"));
        Own("user/own");
        Link("user/link", At(target), User);

        string? failure = new ExecDirectory(At("user/link"), 0x1FF, User, User, IsLeftAsItIs: false, ExitCode: 238).TryMake();

        Assert.Equal(isFollowed, failure is null);
        Assert.Equal(isFollowed ? User : 0, OwnerOf(target));
    }

    [Fact]
    public void A_link_in_the_middle_of_a_path_is_checked_too()
    {
        Link("user/link", "../root", User);

        Assert.NotNull(new ExecDirectory(At("user/link/new"), 0x1ED, User, User, IsLeftAsItIs: false, ExitCode: 238).TryMake());
        Assert.Throws<IOException>(() => HeldPath.OpenFile(At("user/link/secret"), LibC.OpenRead, 0));
        Assert.False(Directory.Exists(At("root/new")));
    }

    [Fact]
    public void A_link_of_root_is_always_followed()
    {
        Link("user/link", At("root"), 0);
        Assert.Equal(0, LibC.Close(HeldPath.OpenFile(At("user/link/log"), LibC.OpenAppendCreate, 0x1A4)));

        Assert.True(File.Exists(At("root/log")));
    }

    // link(2): with fs.protected_hardlinks=0 a user may create another name for a file of root.
    [Fact]
    public async Task A_file_with_several_names_is_neither_written_nor_given_a_new_owner()
    {
        using (var linking = Process.Start("ln", [At("root/secret"), At("user/name")]))
        {
            await linking.WaitForExitAsync(TestContext.Current.CancellationToken);
        }

        Directory.CreateDirectory(At("user/deep"));

        Assert.Null(new ExecDirectory(At("user"), 0x1ED, Other, Other, IsLeftAsItIs: false, ExitCode: 238).TryMake());
        Assert.Throws<IOException>(() => HeldPath.OpenFile(At("user/name"), LibC.OpenAppendCreate, 0x1A4));

        Assert.Equal((Other, Other, 0u), (OwnerOf("user"), OwnerOf("user/deep"), OwnerOf("root/secret")));
    }

    [Fact]
    public void A_deletion_does_not_follow_links()
    {
        Link("user/link", At("root"), User);
        Directory.CreateDirectory(At("user/a/b/c"));
        File.WriteAllText(At("user/a/b/file"), "");

        HeldPath.Delete(At("user"));
        HeldPath.Delete(At("user"));
        HeldPath.Delete(At("user/a"));

        Assert.False(Directory.Exists(At("user")));
        Assert.True(File.Exists(At("root/secret")));
    }

    [Fact]
    public void Only_a_link_prevents_a_mount()
    {
        Link("user/link", At("root"), User);
        Link("link", At("root"), 0);

        Assert.Null(HeldPath.WhyNoMountPoint(At("root")));
        Assert.Null(HeldPath.WhyNoMountPoint(At("root/nothing")));
        Assert.Null(HeldPath.WhyNoMountPoint(At("root/secret/below")));
        Assert.NotNull(HeldPath.WhyNoMountPoint(At("link")));
        Assert.NotNull(HeldPath.WhyNoMountPoint(At("user/link")));
    }

    [Fact]
    public void A_large_directory_disappears_at_once()
    {
        Link("user/link", At("root"), User);
        HeldPath.DeleteLarge(At("user"));
        HeldPath.DeleteLarge(At("user"));

        Assert.Equal([At("root")], Directory.GetFileSystemEntries(_directory));
        Assert.True(File.Exists(At("root/secret")));
    }

    [Fact]
    public void Deeply_nested_directories_are_deleted_without_a_deep_stack()
    {
        string directory = At("user");
        for (int depth = 0; depth < 1000; depth++)
        {
            directory += "/a";
        }

        Directory.CreateDirectory(directory);

        HeldPath.Delete(At("user"));

        Assert.Equal([At("root")], Directory.GetFileSystemEntries(_directory));
    }

    private string At(string name) => Path.Combine(_directory, name);

    private void Own(string name) => HostileServiceTests.Own(At(name), User);

    private void Link(string name, string target, uint user)
    {
        File.CreateSymbolicLink(At(name), target);
        HostileServiceTests.Own(At(name), user);
    }

    private uint OwnerOf(string name)
    {
        using var held = HeldPath.OpenItself(At(name));
        return held.User;
    }
}
