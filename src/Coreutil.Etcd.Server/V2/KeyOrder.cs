namespace Coreutil.Etcd.Server.V2;

/// <summary>The order of the keys' UTF-8 bytes. UTF-16 differs from it only where surrogates meet U+E000 and above.</summary>
internal static class KeyOrder
{
    public static int Compare(ReadOnlySpan<char> left, ReadOnlySpan<char> right)
    {
        int common = left.CommonPrefixLength(right);
        return common == left.Length || common == right.Length
            ? left.Length.CompareTo(right.Length)
            : Rank(left[common]).CompareTo(Rank(right[common]));
    }

    private static int Rank(char c) => char.IsSurrogate(c) ? c + 0x10000 : c;
}
