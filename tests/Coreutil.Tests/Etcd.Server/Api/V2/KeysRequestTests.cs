using System.Text;
using Coreutil.Etcd.Server.Api.V2;
using Coreutil.Etcd.Server.Http;

namespace Coreutil.Tests.Etcd.Server.Api.V2;

/// <summary>etcd.md §1.2. Cases that are missing there were recorded from etcd 2.3.8.</summary>
public sealed class KeysRequestTests
{
    private static readonly DateTimeOffset _now = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);

    [Theory]
    [InlineData("99999999999", null)] // an overflow leads to a time before 2000
    [InlineData("18446744073709551615", -1L)] // an overflow leads to one second ago, so the key is due at once
    [InlineData("9223372037", null)]
    [InlineData("0", 0L)]
    [InlineData("7000000000", 7_000_000_000L)]
    [InlineData("", null)]
    public void A_huge_TTL_overflows_as_in_Go(string ttl, long? secondsFromNow)
    {
        var (request, _) = Parse("PUT", $"ttl={ttl}");

        var command = Assert.IsType<KeysRequest.Write>(request).Command;
        Assert.Equal(secondsFromNow is { } seconds ? _now.AddSeconds(seconds) : null, command.Deadline);
    }

    [Theory]
    [InlineData(10_000, null)]
    [InlineData(10_001, "a request has at most 10000 parameters")]
    public void The_number_of_parameters_is_limited(int count, string? cause) =>
        Assert.Equal(cause, Parse("PUT", string.Join('&', Enumerable.Repeat("a", count))).Refusal?.Cause);

    [Fact]
    public void A_key_also_expires_if_the_date_is_before_2000()
    {
        var now = DateTimeOffset.UnixEpoch.AddHours(1);

        var (request, _) = KeysRequest.Parse("PUT", "/k", FormValues.Parse("ttl=30"u8.ToArray(), []), now);

        Assert.Equal(now.AddSeconds(30), Assert.IsType<KeysRequest.Write>(request).Command.Deadline);
    }

    [Theory]
    [InlineData("prevIndex=x&ttl=x", "203 invalid value for \"prevIndex\"")]
    [InlineData("ttl=x&stream=x", "209 invalid value for \"stream\"")]
    [InlineData("wait=true&prevValue=", "209 \"wait\" can only be used with GET requests")]
    [InlineData("prevValue=&ttl=x", "201 \"prevValue\" cannot be empty")]
    [InlineData("ttl=x&prevExist=x", "202 invalid value for \"ttl\"")]
    [InlineData("prevExist=x&refresh=x", "209 invalid value for prevExist")]
    [InlineData("refresh=x", "209 invalid value for refresh")]
    [InlineData("refresh=true&value=v", "211 A value was provided on a refresh")]
    [InlineData("refresh=true", "212 No TTL value set")]
    [InlineData("%zz&ttl=x", "210 invalid URL escape \"%zz\"")]
    [InlineData("%zz&a;b", "210 invalid semicolon separator in query")]
    [InlineData("a;b&%zz", "210 invalid semicolon separator in query")]
    public void The_first_error_in_etcds_order_is_reported(string body, string failure)
    {
        var (_, refusal) = Parse("PUT", body);

        Assert.Equal(failure, $"{(int)refusal!.Code} {refusal.Cause}");
    }

    [Theory]
    [InlineData("DELETE", "recursive=true&x-unchangedSince=x", "x-unchangedSince")]
    [InlineData("PUT", "refresh=true&ttl=5&prevValue=v&x-key0=/other&x-prevValue0=", "x-prevValue0")]
    public void A_write_with_an_unusable_condition_is_not_carried_out_without_it(string method, string body, string field) =>
        Assert.Matches(field, Parse(method, body).Refusal?.Cause);

    [Theory]
    [InlineData(128, 1, false)]
    [InlineData(129, 1, true)]
    [InlineData(1, 5000, true)]
    public void A_refresh_has_limits_for_its_further_keys(int count, int depth, bool isRefused)
    {
        string key = string.Concat(Enumerable.Repeat("/k", depth));
        string further = string.Concat(Enumerable.Range(0, count).Select(number => $"&x-key{number}={key}&x-prevValue{number}=v"));

        Assert.Equal(isRefused, Parse("PUT", $"refresh=true&ttl=5&prevValue=v{further}").Refusal is not null);
    }

    private static (KeysRequest? Request, Coreutil.Etcd.Api.EtcdError? Refusal) Parse(string method, string body) =>
        KeysRequest.Parse(method, "/k", FormValues.Parse(Encoding.ASCII.GetBytes(body), []), _now);
}
