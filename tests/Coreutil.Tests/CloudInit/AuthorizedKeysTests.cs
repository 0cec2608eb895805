using Coreutil.CloudInit;
using Coreutil.Core.Linux;

namespace Coreutil.Tests.CloudInit;

public sealed class AuthorizedKeysTests : IDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("home").FullName;

    public AuthorizedKeysTests() => Directory.CreateDirectory($"{_home}/.ssh");

    private string KeyFile => $"{_home}/.ssh/authorized_keys";

    public void Dispose() => Directory.Delete(_home, recursive: true);

    [Theory]
    [InlineData("", "a\nb\n")]
    [InlineData("old", "old\na\nb\n")]
    [InlineData("b\r\n# a\n", "b\r\n# a\na\n")]
    [InlineData("b\na", "b\na")]
    public void Each_key_is_added_once_and_the_other_lines_stay(string before, string after)
    {
        File.WriteAllText(KeyFile, before);

        AuthorizedKeys.Add(_home, ["a", "b", "a"]);
        AuthorizedKeys.Add(_home, ["a"]);

        Assert.Equal(after, File.ReadAllText(KeyFile));
    }

    // flatcar/update-ssh-keys, src/lib.rs: sync writes authorized_keys from the files of this directory alone.
    [Fact]
    public void Keys_are_also_put_where_Flatcar_rebuilds_the_file_from()
    {
        Directory.CreateDirectory($"{KeyFile}.d");
        File.WriteAllText(KeyFile, "a\n");

        AuthorizedKeys.Add(_home, ["a", "b"]);

        Assert.Equal(("a\nb\n", "a\nb\n"), (File.ReadAllText(KeyFile), File.ReadAllText($"{KeyFile}.d/coreutil")));
    }

    // update-ssh-keys keeps the present keys only if it makes the directory itself.
    [Fact]
    public void The_directory_of_Flatcar_is_not_created()
    {
        AuthorizedKeys.Add(_home, ["a"]);

        Assert.Equal([KeyFile], Directory.GetFileSystemEntries($"{_home}/.ssh"));
    }

    [Fact]
    public void A_pipe_in_place_of_the_file_does_not_hold_up_the_boot()
    {
        Assert.Equal(0, LibC.MakeFifo(KeyFile, 0b110_000_000));

        var refusal = Assert.Throws<IOException>(() => AuthorizedKeys.Add(_home, ["a"]));

        Assert.Equal($"{KeyFile} is not a regular file of at most 16 MiB: move it away", refusal.Message);
    }
}
