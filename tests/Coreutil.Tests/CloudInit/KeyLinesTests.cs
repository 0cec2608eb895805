using Coreutil.CloudInit;

namespace Coreutil.Tests.CloudInit;

// sshd(8), AUTHORIZED_KEYS FILE FORMAT. ssh-keygen has made the certificate and the keys of RSA and ECDSA.
public sealed class KeyLinesTests
{
    public const string Key = "ssh-ed25519 " + Blob;

    private const string Blob = "AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB";

    private const string Rsa =
        "ssh-rsa AAAAB3NzaC1yc2EAAAADAQABAAAAgQCr6bIuZehPLi+sT/tcSlQe6thQbSLVn02CrjXaUGKYnShqmxNv2cvNkPyRGqW3xlpWQ8iDIO"
        + "vV8TlCHQPyQoJoa2KJMnW2vIwZ2BcZdGKAmX/S5Sfc0LMUvs6amE4MZ3EiBVxpiY7SbkbtWn1N3ZGD4h5orRJR6ndvfolsHHvN4Q==";

    private const string Ecdsa =
        "ecdsa-sha2-nistp256 AAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBJbLLD/FpnHhqsMfAamUMsp/sDGAxqDZ797Kzr"
        + "3cwrDM2g7frWHK0aM4OZFOECjxvWRJeyCmrmXX/0qA8j+qyfs=";

    private const string OfToken =
        "sk-ssh-ed25519@openssh.com AAAAGnNrLXNzaC1lZDI1NTE5QG9wZW5zc2guY29tAAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE"
        + "BAQEBAAAABHNzaDo=";

    private const string Certificate =
        "ecdsa-sha2-nistp256-cert-v01@openssh.com AAAAKGVjZHNhLXNoYTItbmlzdHAyNTYtY2VydC12MDFAb3BlbnNzaC5jb20AAAAgzd1gw"
        + "jM6D8O7KTuw6VFsigYvOsmXsmLmtCZ3VwWrwdIAAAAIbmlzdHAyNTYAAABBBJbLLD/FpnHhqsMfAamUMsp/sDGAxqDZ797Kzr3cwrDM2g7frWH"
        + "K0aM4OZFOECjxvWRJeyCmrmXX/0qA8j+qyfsAAAAAAAAAAAAAAAEAAAABYQAAAAgAAAAEY29yZQAAAAAAAAAA//////////8AAAAAAAAAAAAAA"
        + "AAAAAAzAAAAC3NzaC1lZDI1NTE5AAAAIFuNR6c4prkC7hHXuOfl7Y4dAdtkyhOrHwd8MZ+O9DEgAAAAUwAAAAtzc2gtZWQyNTUxOQAAAEDCXyB"
        + "49VBzYkJfxlkEEuiPfVW9sGUzb/quTnwaUZZ/NgWfusgPDwivBNBt8osUByWKy9iEXhphDmVE0/rkA6gI";

    [Theory]
    [InlineData(Key)]
    [InlineData(Rsa)]
    [InlineData(Ecdsa)]
    [InlineData(OfToken)]
    [InlineData(Certificate)]
    public void A_key_is_sound_only_if_it_is_whole(string key)
    {
        Assert.True(KeyLines.IsSound(key));
        Assert.DoesNotContain(Enumerable.Range(1, key.Length - 1).Select(length => key[..length]), KeyLines.IsSound);
    }

    [Theory]
    [InlineData(Key + " a comment")]
    [InlineData("ssh-ed25519\t " + Blob)]
    [InlineData("no-X11-forwarding,command=\"echo \\\"a b\\\"\",from=\"10.0.0.*\" " + Key)]
    [InlineData("cert-authority " + Key)]
    [InlineData("# the laptop\n" + Key + "\r\n\n" + Rsa)]
    public void Options_and_comments_get_no_warning(string item) => Assert.Null(KeyLines.FindWarning(item));

    [Theory]
    [InlineData(Blob)]
    [InlineData(Blob + " laptop")]
    [InlineData("ssh-rsa " + Blob)]
    [InlineData(Key + "AAA=")]
    [InlineData("ssh-ed25519\n" + Blob)]
    [InlineData("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5 AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB")]
    [InlineData("command=\"a " + Key)]
    [InlineData("~/.ssh/id_ed25519.pub")]
    public void A_mistyped_key_fails_a_validation_and_is_still_written(string item)
    {
        string quoted = item.Replace("\"", "\\\"", StringComparison.Ordinal).Replace("\n", "\\n", StringComparison.Ordinal);

        var (config, findings) = CloudConfigs.Read($"users:\n- name: ann\n  ssh_authorized_keys:\n  - \"{quoted}\"");

        Assert.True(Assert.Single(findings) is { Line: 4, IsError: false, IsAdvice: false });
        Assert.Equal(item, Assert.Single(Assert.Single(config.Users).AuthorizedKeys));
    }
}
