using System.Text.RegularExpressions;
using Coreutil.Core.Files;

namespace Coreutil.Fleetctl.Setup;

/// <summary>The public keys of ssh whose signature makes a release trusted. ssh-keygen checks it, as in install.sh.</summary>
/// <param name="Keys">Each has its type and its Base64, without the comment.</param>
internal sealed partial record ReleaseSigners(string KeyFile, string[] Keys)
{
    /// <summary>The name under which ssh-keygen looks up the keys.</summary>
    private const string Identity = "coreutil";

    /// <summary>packaging/sign.sh signs for this purpose, so a signature for another one does not count.</summary>
    private const string Namespace = "coreutil-release";

    private static readonly Launcher _keygen = new("ssh-keygen", TimeSpan.FromMinutes(1))
    {
        Remedy = "--public-key needs OpenSSH 8.1 or later",
        MakeError = (message, cause) => new ReleaseException(message, cause),
    };

    /// <exception cref="ReleaseException">The file has no public key.</exception>
    public static ReleaseSigners Read(string file)
    {
        var lines = ReadLines(file).Select(line => line.Split('#')[0]);
        string[] keys = [.. lines.SelectMany(line => PublicKey().Matches(line)).Select(key => key.Value)];
        if (keys.Length == 0)
        {
            throw new ReleaseException($"{file} has no public key of ssh: name a file with a line such as 'ssh-ed25519 AAAA...'");
        }

        return new(file, keys);
    }

    /// <param name="name">What an error calls the signed file.</param>
    /// <exception cref="ReleaseException">None of the keys has signed these bytes.</exception>
    public async Task VerifyAsync(byte[] signed, byte[] signature, string name, CancellationToken cancel)
    {
        var directory = Directory.CreateTempSubdirectory("fleetctl-signature-");
        try
        {
            string signers = Path.Combine(directory.FullName, "signers");
            string signatureFile = Path.Combine(directory.FullName, "signature");
            await File.WriteAllLinesAsync(signers, Keys.Select(key => $"{Identity} {key}"), cancel);
            await File.WriteAllBytesAsync(signatureFile, signature, cancel);
            string[] arguments = ["-Y", "verify", "-f", signers, "-I", Identity, "-n", Namespace, "-s", signatureFile];
            var result = await _keygen.WithInput(signed).CaptureAsync(arguments, cancel);
            if (result.ExitCode != 0)
            {
                string advice = "it is another key, or the list has changed. Install nothing until you know which";
                string said = $"{result.Errors}{result.Output}".Trim().ReplaceLineEndings("\n");
                throw new ReleaseException($"{KeyFile} has not signed {name}: {advice}.\nssh-keygen says: {said}");
            }
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    private static string[] ReadLines(string file)
    {
        try
        {
            return TextFile.Read(file, ReleaseSource.LargestText).Lines;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new ReleaseException($"cannot read the public key {file}: {failure.Reason()}", failure);
        }
    }

    [GeneratedRegex("(ssh|ecdsa|sk)-[-a-z0-9@.]+ +AAAA[A-Za-z0-9+/=]+")]
    private static partial Regex PublicKey();
}
