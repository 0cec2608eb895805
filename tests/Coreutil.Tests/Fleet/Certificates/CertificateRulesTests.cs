using Coreutil.Fleet.Ingress.Certificates;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Certificates;

// When a CA is asked: docs/reference/certificates.md.
public sealed class CertificateRulesTests
{
    private const string Ca = "https://ca.invalid/";
    private const string OtherCa = "https://other.invalid/";
    private static readonly DateTimeOffset _now = DateTimeOffset.UnixEpoch;
    private static readonly AcmeSource _source = new(new(Ca), "me@a.test");
    private static readonly StoredOrder _order = new("order", "key", _now);
    private static readonly CertificateRecord _valid = new() { Issuer = Ca, RenewAt = _now.AddDays(60), Expires = _now.AddDays(90) };

    [Theory]
    [InlineData(Ca, true)]
    [InlineData(OtherCa, false)]
    public void An_open_order_of_this_CA_is_finished_even_beside_a_good_certificate(string from, bool isDue) =>
        Assert.Equal(isDue, CertificateRules.IsDue(_valid with { Order = _order, OrderedFrom = from }, isStored: true, _source, _now));

    [Theory]
    [InlineData(null, false)]
    [InlineData("invalidContact", true)]
    public void A_pause_of_0_4_0_ends_only_after_an_error(string? error, bool isDue)
    {
        var record = new CertificateRecord { OrderedFrom = Ca, RetryAt = _now.AddHours(1), Error = error };

        Assert.Equal(isDue, CertificateRules.IsDue(record, isStored: false, _source, _now));
    }

    [Theory]
    [InlineData(Ca, "me@a.test", 10, "refused", true)]
    [InlineData(Ca, "typo@a.test", 1, null, true)]
    [InlineData(OtherCa, "me@a.test", 1, null, false)]
    public void New_settings_forget_the_failures_and_a_new_CA_the_order(string from, string email, int attempts, string? error, bool keeps)
    {
        var failed = _valid with { OrderedFrom = from, Contact = email, Attempts = 9, Error = "refused", Order = _order };

        var begun = CertificateRules.BeginOrder(failed, _source, _now);

        Assert.Equal((attempts, error, keeps, _source.Email), (begun.Attempts, begun.Error, begun.Order is not null, begun.Contact));
    }

    [Theory]
    [InlineData(false, 0, 2)]
    [InlineData(false, 1, 60)]
    [InlineData(true, 0, 60)]
    public void Only_a_recent_and_usable_order_has_the_short_pause(bool needsNewOrder, int days, int minutes)
    {
        var now = _now.AddDays(days);

        var paused = CertificateRules.Pause(new() { Attempts = 9, Order = _order }, needsNewOrder, TimeSpan.FromSeconds(1), now);

        Assert.Equal(now.AddMinutes(minutes), paused.RetryAt);
    }

    [Theory]
    [InlineData(Ca, 89, true)]
    [InlineData(Ca, 90, false)]
    [InlineData(OtherCa, 0, false)]
    public void A_CA_is_asked_only_about_its_own_valid_certificates(string issuer, int days, bool isDue) =>
        Assert.Equal(isDue, RenewalRules.IsCheckDue(_valid with { Issuer = issuer }, _source, _now.AddDays(days)));

    [Theory]
    [InlineData(-9, "refused")]
    [InlineData(9, null)]
    public void The_error_of_a_renewal_stays_while_that_is_due(int day, string? error)
    {
        var window = new RenewalWindow(_now.AddDays(day - 1), _now.AddDays(day + 1));

        var next = RenewalRules.Follow(_valid with { Error = "refused" }, window, chance: 0.5, _now);

        Assert.Equal((_now.AddDays(day), error), (next.RenewAt, next.Error));
    }

    [Fact]
    public void The_end_of_a_pause_makes_an_order_due_although_the_renewal_is_not()
    {
        var failed = CertificateRules.BeginOrder(_valid, _source, _now) with { Error = "refused" };

        Assert.True(CertificateRules.IsDue(CertificateRules.EndPause(failed, _now), isStored: true, _source, _now));
    }

    [Fact]
    public void The_reason_of_a_CA_is_logged_and_recorded_as_one_short_line()
    {
        var log = new RecordedLog();

        var failed = CertificateLog.Fail(log, "a.test", _valid, $"\e[2J\n{new string('a', 5000)}");

        Assert.Matches(@"^[^\e\n]{490,520}$", failed.Error);
        Assert.Equal(1, log.Count(failed.Error!));
    }
}
