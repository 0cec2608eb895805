using Coreutil.Fleet.Supplies;

namespace Coreutil.Tests.Fleet.Supplies;

// docs/reference/failover.md, "Siblings"
public sealed class SiblingFilesTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("siblings").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Fact]
    public void Each_service_has_its_list_for_any_user_until_its_unit_is_unloaded()
    {
        var files = new SiblingFiles($"{_root}/siblings");
        string path = files.PathOf("db@1.service");

        files.Follow([new("db@1.service", "10.0.0.1"), new("db@2.service", "fd00::2"), new("queue@1.service", "10.0.0.3")], []);
        Assert.Equal("db@1.service 10.0.0.1\ndb@2.service fd00::2\n", File.ReadAllText(path));
        Assert.True(File.GetUnixFileMode(path).HasFlag(UnixFileMode.OtherRead));

        files.Follow([new("db@1.service", "10.0.0.9")], ["db@1.service"]);
        File.Delete(path);
        files.Follow([new("db@1.service", "10.0.0.9")], ["db@1.service"]);
        files.Follow([], ["db@1.service"]);
        Assert.Equal("db@1.service 10.0.0.9\n", File.ReadAllText(path));

        files.Follow([], []);
        Assert.Empty(Directory.GetFileSystemEntries($"{_root}/siblings"));
    }
}
