using System.Text;
using Coreutil.Confd.Functions;
using Coreutil.Confd.Templates;
using Coreutil.Core.Go;

namespace Coreutil.Tests.Confd.Functions;

// confd.md §5, §6 and §7.9: the functions of upstream confd, with the quirks on which templates rely.
public sealed class FunctionsTests
{
    private static readonly KeyValuePair<string, string>[] _pairs =
        [new("/app/a", "2"), new("/app/b", "1"), new("/app/db/host", "h"), new("/app/empty", ""), new("/top", "t")];

    [Theory]
    [InlineData("{{exists \"/app/a\"}} {{exists \"/app\"}}", "true false")]
    [InlineData("{{with get \"/app/a\"}}{{.Key}}={{.Value}}{{end}}", "/app/a=2")]
    [InlineData("{{range gets \"/app/*\"}}{{.Key}}={{.Value}} {{end}}", "/app/a=2 /app/b=1 /app/empty= ")]
    [InlineData("{{getv \"/app/a\" \"9\"}}{{getv \"/none\" \"9\" \"8\"}}[{{getv \"/app/empty\" \"9\"}}]", "29[]")]
    [InlineData("{{getvs \"/app/?\"}}", "[1 2]")]
    [InlineData("{{ls \"/app\"}} {{lsdir \"/app\"}} {{lsdir \"/\"}}", "[a b db empty] [db] []")]
    [InlineData("{{ls \"/app/\"}} {{lsdir \"/app/\"}} {{ls \"/app//\"}} {{lsdir \"/app//\"}} {{lsdir \"/app/.\"}}", "[a b db empty] [db] [app] [] []")]
    [InlineData("{{(sibling \"/app/a\" \"b\").Value}} {{parent \"/app/a\"}}", "1 /app")]
    public void Keys_are_read(string template, string expected) => Assert.Equal(expected, Render(template));

    [Theory]
    [InlineData("{{get \"/app/a\"}} {{printf \"%+v\" (get \"/app/a\")}}", "{/app/a 2} {Key:/app/a Value:2}")]
    [InlineData("{{gets \"/app/[ab]\"}}", "[{/app/a 2} {/app/b 1}]")]
    public void A_pair_is_printed_as_a_Go_structure(string template, string expected) => Assert.Equal(expected, Render(template));

    [Theory]
    [InlineData("{{getv \"/none\"}}")]
    [InlineData("{{get \"/none\"}}")]
    public void A_missing_key_is_named_in_the_error(string template) =>
        Assert.EndsWith("key does not exist: /none", Assert.Throws<TemplateException>(() => Render(template)).Message, StringComparison.Ordinal);

    [Theory]
    [InlineData("{{base \"/a/b/\"}} {{dir \"/a/b/\"}} {{dir \"a\"}} {{base \"\"}}", "b /a/b . .")]
    [InlineData("{{split \"a,b,\" \",\" | len}} {{split \"aéb\" \"\"}} {{join (split \"a,b\" \",\") \"-\"}}", "3 [a é b] a-b")]
    [InlineData("{{toUpper \"aé\"}} {{toLower \"AÉ\"}} {{contains \"abc\" \"bc\"}} {{contains \"abc\" \"cb\"}}", "AÉ aé true false")]
    [InlineData("{{replace \"aaa\" \"a\" \"b\" 2}} {{replace \"aaa\" \"a\" \"b\" -1}} {{replace \"aa\" \"\" \"-\" -1}} {{replace \"aa\" \"\" \"-\" 2}} {{replace \"a\" \"a\" \"b\" 0}}", "bba bbb -a-a- -a-a a")]
    [InlineData("{{trimSuffix \"a.go\" \".go\"}} {{trimSuffix \"a.go.x\" \".go\"}}", "a a.go.x")]
    [InlineData("{{base64Encode \"a\"}} {{base64Decode \"YQ==\"}} {{base64Decode \"YW\\nI=\"}} {{base64Decode \"YWJj\"}}", "YQ== a ab abc")]
    public void Functions_create_texts(string template, string expected) => Assert.Equal(expected, Render(template));

    [Theory]
    [InlineData("YQ", 0)]
    [InlineData("YWJjYQ", 4)]
    [InlineData("Y===", 1)]
    [InlineData("YQ=x", 2)]
    [InlineData("YQ==x", 4)]
    [InlineData("Y*==", 1)]
    public void Invalid_base64_is_reported_with_its_position(string text, int place) => Assert.EndsWith(
        $"illegal base64 data at input byte {place}", Assert.Throws<TemplateException>(() => Render($"{{{{base64Decode \"{text}\"}}}}")).Message, StringComparison.Ordinal);

    [Theory]
    [InlineData("{{add 1 2}} {{sub 1 2}} {{mul 2 3}} {{div 7 -2}} {{mod 7 -2}} {{mod -7 2}} {{div 5 -1}} {{mod 5 -1}}", "3 -1 6 -3 1 -1 -5 0")]
    [InlineData("{{seq 2 4}} {{seq 2 2}} {{seq 2 1}}", "[2 3 4] [2] []")]
    [InlineData("{{atoi \"-12\"}} {{atoi \"+007\"}} {{atoi \"-9223372036854775808\"}} {{parseBool \"T\"}} {{parseBool \"0\"}}", "-12 7 -9223372036854775808 true false")]
    [InlineData("{{atoi \"9223372036854775807\"}} {{atoi \"0009223372036854775807\"}}", "9223372036854775807 9223372036854775807")]
    [InlineData("{{len (reverse (split \"a,b\" \",\"))}} {{reverse (split \"a,b,c\" \",\")}} {{sortByLength (split \"ccc,a,bb,d\" \",\")}}", "2 [c b a] [a d bb ccc]")]
    [InlineData("{{range sortKVByLength (gets \"/*/*\")}}{{.Key}} {{end}}", "/app/a /app/b /app/empty ")]
    public void Functions_create_numbers_and_lists(string template, string expected) => Assert.Equal(expected, Render(template));

    [Theory]
    [InlineData("{{div 1 0}}", "runtime error: integer divide by zero")]
    [InlineData("{{mod 1 0}}", "runtime error: integer divide by zero")]
    [InlineData("{{atoi \"1x\"}}", "strconv.Atoi: parsing \"1x\": invalid syntax")]
    [InlineData("{{atoi \"\"}}", "strconv.Atoi: parsing \"\": invalid syntax")]
    [InlineData("{{atoi \"9223372036854775808\"}}", "strconv.Atoi: parsing \"9223372036854775808\": value out of range")]
    [InlineData("{{atoi \"-9223372036854775809\"}}", "strconv.Atoi: parsing \"-9223372036854775809\": value out of range")]
    [InlineData("{{parseBool \"yes\"}}", "strconv.ParseBool: parsing \"yes\": invalid syntax")]
    [InlineData("{{map \"a\"}}", "invalid map call")]
    [InlineData("{{map 1 2}}", "map keys must be strings")]
    public void A_refusal_has_Gos_message(string template, string refusal) =>
        Assert.EndsWith(refusal, Assert.Throws<TemplateException>(() => Render(template)).Message, StringComparison.Ordinal);

    [Theory]
    [InlineData("{{eq 1 2 1}} {{eq \"a\" \"b\"}} {{ne 1 2}} {{lt 1 2}} {{lt 2 2}} {{le 2 2}} {{le 3 2}} {{gt 2 2}} {{gt 3 2}} {{ge 2 2}} {{ge 1 2}}", "true false true true false true false false true true false")]
    [InlineData("{{lt \"a\" \"b\"}} {{lt 1.5 2.5}} {{and 1 0 (div 1 0)}} {{or 0 2 (div 1 0)}} {{not 0}}", "true true 0 2 true")]
    [InlineData("{{index (split \"a,b\" \",\") 1}} {{index (map \"a\" (map \"b\" 2)) \"a\" \"b\"}} {{index \"ab\" 1}} {{slice \"abcd\" 1 3}} {{slice (seq 1 4) 1}}", "b 2 98 bc [2 3 4]")]
    [InlineData("{{html \"<a b='1'>&\"}} {{js \"'\\\"<=\"}} {{urlquery \"a b/é~\"}}", "&lt;a b=&#39;1&#39;&gt;&amp; \\'\\\"\\u003C\\u003D a+b%2F%C3%A9~")]
    public void Templates_compare_and_escape(string template, string expected) => Assert.Equal(expected, Render(template));

    [Theory]
    [InlineData("{{index (seq 1 2) 2}}", "reflect: slice index out of range")]
    [InlineData("{{index (seq 1 2) 3}}", "index out of range: 3")]
    [InlineData("{{index (seq 1 2) -1}}", "index out of range: -1")]
    [InlineData("{{slice \"abc\" 2 1}}", "invalid slice index: 2 > 1")]
    [InlineData("{{slice (seq 1 4) 0 3 2}}", "invalid slice index: 3 > 2")]
    [InlineData("{{eq 1 1.5}}", "incompatible types for comparison")]
    [InlineData("{{lt true false}}", "invalid type for comparison")]
    public void An_invalid_comparison_or_index_is_refused(string template, string refusal) =>
        Assert.EndsWith(refusal, Assert.Throws<TemplateException>(() => Render(template)).Message, StringComparison.Ordinal);

    // Go's encoding/json: numbers are floats, and the last of several equal keys wins.
    [Theory]
    [InlineData("{\"a\":1,\"a\":2.50}", "2.5")]
    [InlineData("{\"a\":[1,{\"b\":null},\"x\"]}", "[1 map[b:<nil>] x]")]
    [InlineData("{\"a\":\"\\u00e9\\ud83d\\ude00\\ud83d\\n\\/\"}", "é😀\ufffd\n/")]
    [InlineData(" { \"a\" : -1.5e3 } ", "-1500")]
    [InlineData("{\"a\":true}", "true")]
    [InlineData(" { \"b\" : [ 1 , 2 ] , \"a\" : \"x\" } ", "x")]
    [InlineData("{\"b\":{} ,\"a\":[1 ,2]}", "[1 2]")]
    public void Json_is_parsed(string json, string expected) => Assert.Equal(expected, Render($"{{{{(json {GoText.Quote(GoText.FromUtf16(json))}).a}}}}"));

    // JSON may have 1,000 levels. Values side by side do not add levels.
    [Fact]
    public void The_depth_of_Json_is_that_of_its_deepest_value()
    {
        string many = $"[{string.Join(',', Enumerable.Repeat("[]", 3000))}]";
        string deep = new string('[', 1001) + new string(']', 1001);

        Assert.Equal("3000", Render($"{{{{len (jsonArray \"{many}\")}}}}"));
        Assert.EndsWith("exceeded max depth", Assert.Throws<TemplateException>(() => Render($"{{{{jsonArray \"{deep}\"}}}}")).Message, StringComparison.Ordinal);
        Assert.Equal("1", Render($"{{{{len (jsonArray \"{deep[1..^1]}\")}}}}"));
    }

    [Theory]
    [InlineData("{", "unexpected end of JSON input")]
    [InlineData("[1]", "json: cannot unmarshal array into Go value of type map[string]interface {}")]
    [InlineData("{\"a\":1,}", "invalid character '}' looking for beginning of object key string")]
    [InlineData("{\"a\" 1}", "invalid character '1' after object key")]
    [InlineData("{\"a\":1 2}", "invalid character '2' after object key:value pair")]
    [InlineData("{\"a\":01}", "invalid character '1' after object key:value pair")]
    [InlineData("{\"a\":[1 2]}", "invalid character '2' after array element")]
    [InlineData("{} x", "invalid character 'x' after top-level value")]
    [InlineData("{\"a\":tru}", "invalid character '}' in literal true (expecting 'e')")]
    public void Invalid_Json_is_refused_with_Gos_message(string json, string refusal) => Assert.EndsWith(
        refusal, Assert.Throws<TemplateException>(() => Render($"{{{{json {GoText.Quote(json)}}}}}")).Message, StringComparison.Ordinal);

    // The clock shows 2026-01-02 03:04:05, a Friday.
    [Theory]
    [InlineData("{{datetime}}", "2026-01-02 03:04:05 +0000 UTC")]
    [InlineData("{{datetime.Format \"Monday Mon January Jan 1 01 2 _2 02 2006 06 __2 002\"}}", "Friday Fri January Jan 1 01 2  2 02 2026 26   2 002")]
    [InlineData("{{datetime.Format \"15 3 03 4 04 5 05 PM pm .000 .999 -07:00 Z07:00 MST\"}}", "03 3 03 4 04 5 05 AM am .000  +00:00 Z UTC")]
    [InlineData("{{datetime.Unix}} {{datetime.Year}} {{datetime.Month}} {{datetime.Day}} {{datetime.Weekday}} {{datetime.YearDay}}", "1767323045 2026 January 2 Friday 2")]
    [InlineData("{{(datetime.AddDate 0 -2 29).Format \"2006-01-02\"}} {{(datetime.AddDate 1 11 0).Format \"2006-01-02\"}}", "2025-12-01 2027-12-02")]
    [InlineData("{{(datetime.Add 3600000000000).Format \"15:04\"}} {{(datetime.Truncate 60000000000).Format \"04:05\"}} {{(datetime.Round 10000000000).Format \"04:05\"}}", "04:04 04:00 04:10")]
    [InlineData("{{$d := datetime}}{{$e := $d.Add 1000000000}}{{$d.Before $e}} {{$d.After $e}} {{$d.Equal $d}} {{$d.Before $d}} {{$d.After $d}} {{$e.Sub $d}}", "true false true false false 1s")]
    public void Times_are_formatted_with_Gos_layouts(string template, string expected) => Assert.Equal(expected, Render(template));

    [Theory]
    [InlineData("Europe/London", 1, "GMT")]
    [InlineData("Europe/London", 7, "BST")]
    [InlineData("America/Sao_Paulo", 1, "-03")]
    [InlineData("Asia/Kolkata", 1, "IST")]
    [InlineData("UTC", 1, "UTC")]
    public void A_time_names_its_zone(string id, int month, string name)
    {
        var zone = TimeZoneInfo.FindSystemTimeZoneById(id);
        var time = TimeZoneInfo.ConvertTime(new DateTimeOffset(2026, month, 2, 3, 4, 5, TimeSpan.Zero), zone);

        Assert.EndsWith(" " + name, GoTime.At(time, zone, id).Text, StringComparison.Ordinal);
    }

    // Go's time.Local has the name that TZ gives it.
    [Theory]
    [InlineData("UTC", "UTC")]
    [InlineData("", "UTC")]
    [InlineData("Europe/Berlin", "Europe/Berlin")]
    [InlineData(":Europe/Berlin", "Europe/Berlin")]
    [InlineData("/usr/share/zoneinfo/Asia/Tokyo", "/usr/share/zoneinfo/Asia/Tokyo")]
    [InlineData("No/Where", "UTC")]
    [InlineData(null, "Local")]
    public void The_location_of_a_time_follows_TZ(string? variable, string location)
    {
        Assert.SkipWhen(variable is null && !File.Exists("/etc/localtime"), "this host has no /etc/localtime");
        var functions = FunctionSet.Create(KeyMap.Create([], "/"), new HostView(_ => variable, new EagerTime()));
        var template = Template.Parse("t", "{{datetime.Location}} {{datetime.UTC.Location}} {{datetime.UTC.Local.Location}}"u8, functions);

        Assert.Equal($"{location} UTC {location}", Encoding.UTF8.GetString(template.Execute(Value.Missing)));
    }

    [Fact]
    public void A_time_moved_across_the_end_of_summer_time_has_the_new_offset_and_the_same_hour()
    {
        var zone = TimeZoneInfo.FindSystemTimeZoneById("Europe/Berlin");
        var summer = GoTime.At(new DateTimeOffset(2026, 7, 2, 3, 4, 5, TimeSpan.Zero), zone, zone.Id);
        Assert.True(summer.TryGetMethod("AddDate", out var addDate));

        Assert.Equal("2026-07-02 05:04:05 +0200 CEST", summer.Text);
        Assert.Equal("2027-01-02 05:04:05 +0100 CET", ((GoTime)addDate.Body([Value.Of(0L), Value.Of(6L), Value.Of(0L)]).Data!).Text);
    }

    [Theory]
    [InlineData(0, "00 12 12 AM am")]
    [InlineData(1, "01 1 01 AM am")]
    [InlineData(11, "11 11 11 AM am")]
    [InlineData(12, "12 12 12 PM pm")]
    [InlineData(13, "13 1 01 PM pm")]
    [InlineData(23, "23 11 11 PM pm")]
    public void An_hour_is_written_with_twelve_or_twenty_four_hours(int hour, string text) =>
        Assert.Equal(text, GoTimeLayout.Format("15 3 03 PM pm", new DateTime(2026, 1, 2, hour, 0, 0), 0, TimeSpan.Zero, "UTC"));

    [Theory]
    [InlineData("-07:00 -0700 -07 Z07:00 Z0700", "-03:30 -0330 -03 -03:30 -0330")]
    [InlineData(".000 .999 ,99 .000000000 .0x .05", ".120 .12 ,12 .120000000 .1x .05")]
    [InlineData(".00", ".12")]
    public void Offsets_and_fractions_are_as_long_as_their_layout(string layout, string text) =>
        Assert.Equal(text, GoTimeLayout.Format(layout, new DateTime(2026, 1, 2, 3, 4, 5), 120_000_000, new TimeSpan(-3, -30, 0), "X"));

    [Theory]
    [InlineData("{{getenv \"SET\"}} {{getenv \"SET\" \"d\"}} {{getenv \"EMPTY\" \"d\"}} {{getenv \"NONE\"}}.", "v v d .")]
    [InlineData("{{fileExists \"/proc/version\"}} {{fileExists \"/none/at/all\"}} {{fileExists \"/proc/version/x\"}}", "true false true")]
    [InlineData("{{lookupIP \"127.0.0.1\"}} {{lookupIPV6 \"127.0.0.1\"}} {{lookupIPV4 \"no such name\"}}", "[127.0.0.1] [] []")]
    [InlineData("{{lookupIP \"\"}} {{lookupIP \"127.1\"}} {{lookupIP \"0x7f.0.0.1\"}} {{lookupIP \"127.0.0.01\"}} {{lookupIP \"[::1]\"}}", "[] [] [] [] []")]
    [InlineData("{{lookupIP \"fe80::1%lo\"}} {{lookupIPV4 \"::ffff:10.0.0.1\"}} {{lookupIPV6 \"::ffff:10.0.0.1\"}}", "[fe80::1] [10.0.0.1] []")]
    public void Functions_read_data_of_the_host(string template, string expected) => Assert.Equal(expected, Render(template));

    private static string Render(string template)
    {
        var host = new HostView(name => name switch { "SET" => "v", "EMPTY" => "", _ => null }, new EagerTime());
        var functions = FunctionSet.Create(Coreutil.Confd.Functions.KeyMap.Create(_pairs, "/"), host);
        return Encoding.UTF8.GetString(Template.Parse("t", Encoding.UTF8.GetBytes(template), functions).Execute(Value.Missing));
    }
}
