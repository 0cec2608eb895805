using Coreutil.Fleet.Jobs;

namespace Coreutil.Tests.Fleet.Fetching;

public sealed class FetchItemTests
{
    [Fact]
    public void Blanks_and_the_case_of_the_sum_do_not_matter() => Assert.Equal(
        new FetchItem(new Uri("https://example.com/a.zip?v=1"), new string('a', 64)),
        FetchItem.Parse($" https://example.com/a.zip?v=1 \t sha256:{new string('A', 64)} "));

    [Theory]
    [InlineData("https://example.com/a")]
    [InlineData("sha256:SUM0")]
    [InlineData("https://example.com/a SUM0")]
    [InlineData("https://example.com/a sha256:SUM")]
    [InlineData("https://example.com/a sha256:SUMg")]
    [InlineData("https://example.com/a sha256:SUM00")]
    [InlineData("https://example.com/a sha256:SUM0 more")]
    [InlineData("ftp://example.com/a sha256:SUM0")]
    [InlineData("/srv/a sha256:SUM0")]
    [InlineData("https://user:password@example.com/a sha256:SUM0")]
    public void Another_form_is_refused(string text) =>
        Assert.Null(FetchItem.Parse(text.Replace("SUM", new string('0', 63), StringComparison.Ordinal)));

    [Fact]
    public void The_text_of_an_item_has_no_password_and_no_query() =>
        Assert.Equal("https://example.com:8443/a", new FetchItem(new Uri("https://u:p@example.com:8443/a?token=t#f"), "").ToString());
}
