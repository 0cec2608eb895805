using Coreutil.CloudInit;
using Coreutil.Core.Linux;

namespace Coreutil.Tests.CloudInit;

public sealed class AuthorizedKeysTests : IDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("home").FullName;
    private readonly List<string> _log = [];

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

        Change(["a", "b", "a"]);
        Change(["a"]);

        Assert.Equal(after, File.ReadAllText(KeyFile));
    }

    // flatcar/update-ssh-keys, src/lib.rs: sync writes authorized_keys from the files of this directory alone.
    [Fact]
    public void Keys_are_also_put_where_Flatcar_rebuilds_the_file_from()
    {
        Directory.CreateDirectory($"{KeyFile}.d");
        File.WriteAllText(KeyFile, "a\n");

        Change(["a", "b"]);

        Assert.Equal(("a\nb\n", "a\nb\n"), (File.ReadAllText(KeyFile), File.ReadAllText($"{KeyFile}.d/coreutil")));
    }

    // update-ssh-keys keeps the present keys only if it makes the directory itself.
    [Fact]
    public void The_directory_of_Flatcar_is_not_created()
    {
        Change(["a"]);

        Assert.Empty(Directory.GetDirectories($"{_home}/.ssh"));
    }

    [Fact]
    public void A_pipe_in_place_of_the_file_does_not_hold_up_the_boot()
    {
        Assert.Equal(0, LibC.MakeFifo(KeyFile, 0b110_000_000));

        var refusal = Assert.Throws<IOException>(() => Change(["a"]));

        Assert.Equal($"{KeyFile} is not a regular file of at most 16 MiB: move it away", refusal.Message);
    }

    [Fact]
    public void A_removal_keeps_the_link_the_mode_and_the_bytes_of_other_lines()
    {
        const UnixFileMode Mode = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead;
        byte[] others = [.. "# caf"u8, 0xE9, .. "\r\nb\n"u8];
        File.WriteAllBytes($"{_home}/keys", others);
        File.SetUnixFileMode($"{_home}/keys", Mode);
        File.CreateSymbolicLink(KeyFile, "../keys");
        Change(["a"]);

        Change([], left: ["a"]);

        Assert.Equal(others, File.ReadAllBytes($"{_home}/keys"));
        Assert.Equal(("../keys", Mode), (new FileInfo(KeyFile).LinkTarget, File.GetUnixFileMode($"{_home}/keys")));
    }

    [Theory]
    [InlineData("ssh-rsa AAAAb ann\n")]
    [InlineData("no-pty ssh-rsa AAAAb laptop\n")]
    public void A_line_that_a_person_has_added_for_the_same_key_stays_and_is_named(string line)
    {
        Change(["ssh-rsa AAAAb ann"]);
        File.AppendAllText(KeyFile, line);

        Change([], left: ["ssh-rsa AAAAb ann"]);

        Assert.Equal(line, File.ReadAllText(KeyFile));
        Assert.EndsWith($"it was also added in another way: delete it from {KeyFile}", Assert.Single(_log), StringComparison.Ordinal);
    }

    [Fact]
    public void A_key_whose_blanks_have_changed_stays()
    {
        Change(["ssh-rsa  AAAAb"]);

        Change(["ssh-rsa AAAAb"], left: ["ssh-rsa  AAAAb"]);

        Assert.Equal("ssh-rsa  AAAAb\n", File.ReadAllText(KeyFile));
    }

    // update-ssh-keys copies the present keys into old_authorized_keys when it makes its directory.
    [Fact]
    public void A_rebuild_on_Flatcar_brings_no_removed_key_back_and_the_sets_of_others_stay()
    {
        Change(["a", "b"]);
        Directory.CreateDirectory($"{KeyFile}.d");
        File.Copy(KeyFile, $"{KeyFile}.d/old_authorized_keys");
        File.WriteAllText($"{KeyFile}.d/ignition", "b\n");
        Change(["a", "b"]);

        Change([], left: ["a", "b"]);

        Assert.Equal("b\n", string.Concat(Directory.GetFiles($"{KeyFile}.d").Select(File.ReadAllText)));
        Assert.Equal("b\n", File.ReadAllText(KeyFile));
    }

    private void Change(string[] listed, string[]? left = null) => AuthorizedKeys.Change(_home, new(listed, left ?? []), _log.Add);
}
