using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil.Tests.Core.Files;

// docs/reference/packages.md, "The host's programs".
public sealed class ProgramPathTests : IDisposable
{
    private const string Name = "coreutil-test-tool";

    private readonly DirectoryInfo _own = Directory.CreateTempSubdirectory("coreutil-");

    public void Dispose() => _own.Delete(recursive: true);

    [Theory]
    [InlineData(UnixFileMode.None, true)]
    [InlineData(UnixFileMode.GroupWrite, false)]
    [InlineData(UnixFileMode.OtherWrite, false)]
    public void A_program_beside_the_binary_is_found_unless_others_can_write_there(UnixFileMode added, bool isFound)
    {
        string program = Install(_own, UnixFileMode.UserExecute);
        _own.UnixFileMode |= added;

        Assert.Equal(isFound ? program : null, Find("/none"));
    }

    [Theory]
    [InlineData(UnixFileMode.UserExecute, true)]
    [InlineData(UnixFileMode.UserRead, false)]
    public void An_executable_file_in_PATH_comes_first(UnixFileMode mode, bool isFirst)
    {
        string beside = Install(_own, UnixFileMode.UserExecute);
        string inPath = Install(_own.CreateSubdirectory("bin"), mode);

        Assert.Equal(isFirst ? inPath : beside, Find($"{_own.FullName}/bin"));
    }

    [Fact]
    public void Root_runs_no_program_from_the_directory_of_another_user()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "this test needs root, because it changes an owner");
        Install(_own, UnixFileMode.UserExecute);
        using var directory = HeldPath.Open(_own.FullName);
        directory.SetOwner(user: 12345, group: null);

        Assert.Null(Find("/none"));
    }

    [Fact]
    public void The_current_directory_is_never_searched() =>
        Assert.All(ProgramPath.ListDirectories(".::bin:/bin", ownProgram: null), directory => Assert.True(Path.IsPathRooted(directory)));

    private static string Install(DirectoryInfo directory, UnixFileMode mode)
    {
        string path = Path.Combine(directory.FullName, Name);
        File.WriteAllText(path, "");
        File.SetUnixFileMode(path, mode);
        return path;
    }

    private string? Find(string path) => ProgramPath.TryFindIn(ProgramPath.ListDirectories(path, $"{_own.FullName}/coreutil"), Name);
}
