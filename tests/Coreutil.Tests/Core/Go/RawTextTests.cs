using Coreutil.Core.Go;

namespace Coreutil.Tests.Core.Go;

public sealed class RawTextTests
{
    [Theory]
    [InlineData("", 0, false)]
    [InlineData("61c3a9", 2, false)]
    [InlineData("f09f9280", 2, false)] // The second half of this pair looks like a kept byte.
    [InlineData("f09f928080", 3, true)]
    [InlineData("e961", 2, true)]
    [InlineData("61f09f92", 4, true)]
    [InlineData("edb280", 3, true)] // An encoded surrogate is no UTF-8.
    public void Each_invalid_byte_is_one_character_and_comes_back(string hex, int length, bool hasInvalidBytes)
    {
        string text = RawText.Decode(Convert.FromHexString(hex));

        Assert.Equal((length, hasInvalidBytes), (text.Length, RawText.HasInvalidBytes(text)));
        Assert.Equal(hex, Convert.ToHexStringLower(RawText.Encode(text)));
    }
}
