using System.Text;
using Coreutil.Core.Files;
using Coreutil.Etcd.Client;

namespace Coreutil.Cluster.Join;

/// <summary>
/// An etcd 3 that takes the place of the built-in members. The values are the contents of the user's files, so that a joining
/// machine can get them too.
/// </summary>
/// <param name="Urls">The client URLs, with commas between them.</param>
public sealed record ExternalEtcd(
    string Urls, string? Authorities = null, string? Certificate = null, string? Key = null, string? User = null, string? Password = null)
{
    private const string UrlsName = "urls";
    private const string AuthoritiesName = "ca.pem";
    private const string CertificateName = "client.pem";
    private const string KeyName = "client.key";
    private const string UserName = "user";
    private const string PasswordName = "password";

    /// <summary>Returns null if the directory has no such settings.</summary>
    public static ExternalEtcd? Read(string directory)
    {
        return Text(UrlsName) is { } urls
            ? new(urls, Text(AuthoritiesName), Text(CertificateName), Text(KeyName), Text(UserName), Text(PasswordName))
            : null;

        string? Text(string name) => Path.Combine(directory, name) is var path && File.Exists(path) ? File.ReadAllText(path) : null;
    }

    /// <summary>Writes the settings for root alone, with the URLs last. Null removes them.</summary>
    public static void Save(ExternalEtcd? etcd, string directory)
    {
        if (etcd is null)
        {
            if (Directory.Exists(directory))
            {
                Directory.Delete(directory, recursive: true);
            }

            return;
        }

        // The call for the directory itself would create its parent with the usual mode.
        Directory.CreateDirectory(Path.GetDirectoryName(directory)!, PrivateFiles.DirectoryMode);
        Directory.CreateDirectory(directory, PrivateFiles.DirectoryMode);
        Write(AuthoritiesName, etcd.Authorities);
        Write(CertificateName, etcd.Certificate);
        Write(KeyName, etcd.Key);
        Write(UserName, etcd.User);
        Write(PasswordName, etcd.Password);
        Write(UrlsName, etcd.Urls);
        Durable.SyncNames(directory);

        void Write(string name, string? text)
        {
            if (text is null)
            {
                File.Delete(Path.Combine(directory, name));
                return;
            }

            AtomicFile.Write(Path.Combine(directory, name), Encoding.UTF8.GetBytes(text), durability: Durability.OldOrNew);
        }
    }

    /// <param name="directory">Where <see cref="Save"/> has written these settings.</param>
    public EtcdClientOptions OptionsIn(string directory) => new()
    {
        Endpoints = [.. Urls.Split(',').Select(url => new Uri(url))],
        CaFile = Authorities is null ? null : Path.Combine(directory, AuthoritiesName),
        CertFile = Certificate is null ? null : Path.Combine(directory, CertificateName),
        KeyFile = Key is null ? null : Path.Combine(directory, KeyName),
        Username = User,
        Password = Password,
    };

    /// <summary>Names what a machine with these settings shows to etcd.</summary>
    public string DescribeCredentials() => (User, Certificate) switch
    {
        (not null, not null) => $"the password of the user {User} and the client certificate",
        (not null, null) => $"the password of the user {User}",
        (null, not null) => "the client certificate",
        _ => "no credentials",
    };
}
