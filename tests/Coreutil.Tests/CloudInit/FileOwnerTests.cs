using Coreutil.CloudInit;
using Coreutil.Core.Linux;

namespace Coreutil.Tests.CloudInit;

// The forms are those of chown(1), which upstream coreos-cloudinit calls.
public sealed class FileOwnerTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("owners").FullName;
    private readonly UserDatabase _users;

    public FileOwnerTests()
    {
        File.WriteAllText(_directory + "/passwd", "core:x:500:501::/home/core:/bin/sh\ncore.docker:x:600:601::/:/bin/sh\n");
        File.WriteAllText(_directory + "/group", "core:x:501:\ndocker:x:233:\n");
        _users = new(_directory + "/passwd", _directory + "/group");
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("core", 500u, null)]
    [InlineData("core:", 500u, 501u)]
    [InlineData("core:docker", 500u, 233u)]
    [InlineData(":docker", null, 233u)]
    [InlineData("core.core", 500u, 501u)]
    [InlineData("core.docker", 600u, null)]
    [InlineData("7:8", 7u, 8u)]
    [InlineData(":", null, null)]
    public void An_owner_has_the_forms_of_chown(string text, uint? user, uint? group) =>
        Assert.Equal((user, group), FileOwner.Parse(text)?.FindIds(_users));

    [Theory]
    [InlineData("ann.lee", "unknown user ann.lee")]
    [InlineData("core.none", "unknown group none")]
    public void An_unknown_name_is_reported(string text, string message) =>
        Assert.Equal(message, Assert.Throws<CloudInitException>(() => FileOwner.Parse(text)?.FindIds(_users)).Message);
}
