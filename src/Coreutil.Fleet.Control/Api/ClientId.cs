namespace Coreutil.Fleet.Api;

/// <summary>An ID that a client chooses for an operation, a run or a ticket. It becomes a part of a key.</summary>
public static class ClientId
{
    private const int Longest = 64;

    public static string? WhyInvalid(string id) =>
        id.Length is > 0 and <= Longest && id.All(letter => char.IsAsciiLetterOrDigit(letter) || letter == '-')
            ? null
            : $"an id has 1 to {Longest} letters, digits and dashes";
}
