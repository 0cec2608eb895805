using Coreutil.Supervisor.Exec;

namespace Coreutil.Tests.Supervisor.Exec;

// systemd.exec(5), LoadCredential=: a credential has a mebibyte at most.
public sealed class ExecCredentialTests : IDisposable
{
    private const int Most = 1 << 20;

    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData(0, true)]
    [InlineData(Most, true)]
    [InlineData(Most + 1, false)]
    public void A_credential_is_passed_on_whole_or_not_at_all(int length, bool isPassedOn)
    {
        var (source, path) = (Path.Combine(_directory, "source"), Path.Combine(_directory, "key"));
        File.WriteAllBytes(source, new byte[length]);

        string? failure = new ExecCredential(path, source).TryPassOn();

        Assert.Equal(isPassedOn ? null : $"{source} is larger than {Most} bytes", failure);
        Assert.Equal<long?>(isPassedOn ? length : null, File.Exists(path) ? new FileInfo(path).Length : null);
    }

    // The command of the life before has left its copy, which only its owner reads.
    [Fact]
    public void The_next_life_has_the_credential_of_now()
    {
        var (source, path) = (Path.Combine(_directory, "source"), Path.Combine(_directory, "key"));
        foreach (string secret in (string[])["a long secret", "short"])
        {
            File.WriteAllText(source, secret);
            Assert.Null(new ExecCredential(path, source).TryPassOn());
            Assert.Equal(secret, File.ReadAllText(path));
            Assert.Equal(UnixFileMode.UserRead, File.GetUnixFileMode(path));
        }
    }
}
