using Coreutil.Core.Files;

namespace Coreutil.Tests.Core.Files;

// docs/reference/installations.md: names and paths.
public sealed class ProgramLinksTests : IDisposable
{
    private const string Program = "/opt/bin/coreutil";

    private readonly string _root = Directory.CreateTempSubdirectory("coreutil-links-").FullName;

    public ProgramLinksTests()
    {
        Directory.CreateDirectory($"{_root}/usr/bin");
        Directory.CreateDirectory($"{_root}/opt/bin", UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        WriteProgram(Program);
        File.CreateSymbolicLink($"{_root}/opt/bin/etcdctl", "coreutil");
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Fact]
    public void Each_name_is_an_applet() => Assert.Empty(ProgramLinks.Names.Except(AppletTable.All.Select(applet => applet.Name)));

    [Fact]
    public void Only_the_free_paths_and_our_broken_links_get_a_link()
    {
        WriteProgram("/usr/bin/etcdctl");
        File.CreateSymbolicLink($"{_root}/usr/bin/etcd", "/not/mounted/etcd");
        File.CreateSymbolicLink($"{_root}/usr/bin/confd", "/gone/coreutil");

        ProgramLinks.AddFreePaths(Program, root: _root);

        Assert.Equal(["/usr/bin/etcd", "/usr/bin/etcdctl"], ProgramLinks.FindLackingPaths(Program, _root));
        Assert.Equal("../../opt/bin/coreutil", new FileInfo($"{_root}/usr/bin/confd").LinkTarget);
        Assert.Equal(Program, File.ReadAllText($"{_root}/usr/bin/coreutil"));
    }

    [Fact]
    public void A_directory_that_takes_no_link_lacks_all_paths()
    {
        Directory.Delete($"{_root}/usr/bin");

        ProgramLinks.AddFreePaths(Program, root: _root);

        Assert.Equal(ProgramLinks.Names.Length, ProgramLinks.FindLackingPaths(Program, _root).Length);
    }

    [Fact]
    public void A_package_without_etcd_lacks_nothing() => Assert.Empty(ProgramLinks.FindLackingPaths("/usr/bin/coreutil", _root));

    [Theory]
    [InlineData("missing", true)]
    [InlineData("foreign", true)]
    [InlineData("ours", false)]
    public void The_links_come_first_only_if_the_PATH_would_not_find_them(string etcdctl, bool comesFirst)
    {
        if (etcdctl == "foreign")
        {
            WriteProgram("/usr/bin/etcdctl");
        }
        else if (etcdctl == "ours")
        {
            ProgramLinks.AddFreePaths(Program, root: _root);
        }

        Assert.Equal(comesFirst ? $"{_root}/opt/bin:{_root}/usr/bin" : null, PutFirst());
    }

    [Fact]
    public void A_directory_that_others_can_write_never_comes_first()
    {
        File.SetUnixFileMode($"{_root}/opt/bin", (UnixFileMode)0b111_111_111);

        Assert.Null(PutFirst());
    }

    [Fact]
    public void Another_program_beside_ours_does_not_come_first()
    {
        File.Delete($"{_root}/opt/bin/etcdctl");
        WriteProgram("/opt/bin/etcdctl");

        Assert.Null(PutFirst());
    }

    private string? PutFirst() => ProgramLinks.PutFirst($"{_root}/opt/bin", _root + Program, $"{_root}/usr/bin");

    private void WriteProgram(string path)
    {
        File.WriteAllText(_root + path, path);
        File.SetUnixFileMode(_root + path, UnixFileMode.UserRead | UnixFileMode.UserExecute);
    }
}
