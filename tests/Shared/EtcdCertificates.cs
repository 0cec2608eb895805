namespace Coreutil.Tests.Shared;

/// <summary>
/// The files of an etcd 3 that demands client certificates, and of a client as docs/reference/external-etcd-logins.md describes it.
/// </summary>
internal sealed class EtcdCertificates
{
    private readonly string _directory;

    /// <param name="directory">Gets ca.pem, and a .pem and a .key each for "server" and "client".</param>
    /// <param name="address">The address of the server.</param>
    /// <param name="isServerAClient">False: the certificate of the server lacks the use clientAuth.</param>
    public EtcdCertificates(string directory, string address = "127.0.0.1", bool isServerAClient = true)
    {
        _directory = directory;
        using var authority = new TestAuthority("authority");
        File.WriteAllText(this["ca.pem"], authority.Pem);

        // etcd takes this name for the user of a request that it does not recognize as one of its gateway.
        string[] uses = isServerAClient ? [TestAuthority.ServerAuth, TestAuthority.ClientAuth] : [TestAuthority.ServerAuth];
        Write("server", authority.IssueTo("CN=etcd", address, uses));
        Write("client", authority.IssueTo("O=fleet", address, [TestAuthority.ClientAuth]));
    }

    public string[] ServerFlags =>
        ["--cert-file", this["server.pem"], "--key-file", this["server.key"], "--trusted-ca-file", this["ca.pem"], "--client-cert-auth"];

    public string this[string file] => Path.Combine(_directory, file);

    private void Write(string name, (string Certificate, string Key) issued)
    {
        File.WriteAllText(this[$"{name}.pem"], issued.Certificate);
        File.WriteAllText(this[$"{name}.key"], issued.Key);
    }
}
