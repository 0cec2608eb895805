using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using static Coreutil.Tests.Fleet.Certificates.CertificateBench;

namespace Coreutil.Tests.Fleet.Certificates;

// RouteCertificate= in docs/reference/certificates.md.
public sealed class OwnCertificateTests : IAsyncLifetime
{
    private const string Own = "own";
    private readonly CertificateBench _bench = new();

    public static TheoryData<string, int, string> Unusable { get; } = new()
    {
        { "b.test", 30, "is not for a.test" },
        { Host, -1, "has expired" },
    };

    public ValueTask InitializeAsync() => new(_bench.StartAsync($"https://{Host}\nRouteCertificate={Own}"));

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Fact]
    public async Task A_missing_secret_is_reported_and_each_new_value_is_used_without_a_CA()
    {
        await _bench.PassAsync(TimeSpan.Zero);
        Assert.Matches("secret own", _bench.Record.Error);

        foreach (var end in (DateTimeOffset[])[_bench.Now.AddDays(30), _bench.Now.AddDays(60)])
        {
            string version = await SetAsync(PemOf(Host, end));
            Assert.Equal(new() { Secret = version, Begins = end.AddYears(-1), Expires = end }, _bench.Record);
        }

        Assert.Empty(_bench.Ca.Requests);
    }

    [Theory]
    [MemberData(nameof(Unusable))]
    public async Task An_unusable_value_leaves_the_earlier_one_in_use(string host, int days, string reason)
    {
        string earlier = await SetAsync(PemOf(Host, _bench.Now.AddDays(30)));

        await SetAsync(PemOf(host, _bench.Now.AddDays(days)));

        Assert.Equal((earlier, $"the secret own {reason}"), (_bench.Record.Secret, _bench.Record.Error));
    }

    [Theory]
    [MemberData(nameof(Unusable))]
    [InlineData(Host, 30, "^$")]
    public async Task A_new_value_must_suit_only_the_hosts_that_use_its_secret(string host, int days, string reason)
    {
        await _bench.PassAsync(TimeSpan.Zero);
        byte[] value = Encoding.ASCII.GetBytes(PemOf(host, _bench.Now.AddDays(days)));

        Assert.Matches(reason, SecretValues.WhyRefused(Own, value, _bench.Registry.Snapshot, _bench.Now) ?? "");
        Assert.Null(SecretValues.WhyRefused("other", value, _bench.Registry.Snapshot, _bench.Now));
    }

    [Fact]
    public async Task An_accepted_certificate_costs_no_further_request()
    {
        await SetAsync(PemOf(Host, _bench.Now.AddDays(30)));
        List<string> reads = [];
        _bench.Keys.Read = reads.Add;

        await _bench.PassAsync(TimeSpan.FromSeconds(1));

        Assert.DoesNotContain(_bench.Paths.Certificate(Host), reads);
    }

    [Fact]
    public async Task The_record_goes_with_the_route_and_the_secret_of_the_user_stays()
    {
        string version = await SetAsync(PemOf(Host, _bench.Now.AddDays(30)));

        await _bench.Registry.DestroyJobAsync("web.service", CancellationToken.None);
        await _bench.PassAsync(TimeSpan.Zero);

        Assert.Empty(_bench.Registry.Snapshot.Certificates);
        Assert.Equal(version, $"{_bench.Registry.Snapshot.CurrentSecret(Own)}");
    }

    [Fact]
    public async Task A_certificate_without_an_end_is_accepted()
    {
        string version = await SetAsync(PemOf(Host, DateTimeOffset.MaxValue.AddDays(-1)));

        Assert.Equal((version, 9999), (_bench.Record.Secret, _bench.Record.Expires?.Year));
    }

    [Fact]
    public async Task A_record_that_another_keeper_has_removed_comes_back()
    {
        string version = await SetAsync(PemOf(Host, _bench.Now.AddDays(30)));

        await _bench.NewStore().SwapAsync(Host, _bench.Record, wanted: null, CancellationToken.None);
        await _bench.PassAsync(TimeSpan.Zero);

        Assert.Equal(version, _bench.Record.Secret);
    }

    [Fact]
    public async Task A_certificate_without_its_key_is_not_used()
    {
        await SetAsync(PemOf(Host, _bench.Now.AddDays(30)).Split("-----BEGIN PRIVATE")[0]);

        Assert.Null(_bench.Record.Secret);
        Assert.Matches("the secret own is no PEM", _bench.Record.Error);
    }

    private static string PemOf(string host, DateTimeOffset end)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={host}", key, HashAlgorithmName.SHA256);
        using var certificate = request.CreateSelfSigned(end.AddYears(-1), end);
        return $"{certificate.ExportCertificatePem()}\n{key.ExportPkcs8PrivateKeyPem()}\n";
    }

    /// <summary>Returns the new version, after the loop has seen it.</summary>
    private async Task<string> SetAsync(string pem)
    {
        var version = await _bench.NewStore().WriteAsync(Own, pem, CancellationToken.None);
        await _bench.PassAsync(TimeSpan.Zero);
        return $"{version}";
    }
}
