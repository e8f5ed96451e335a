// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

interface IAuthorizedToken {
    function transfer(address to, uint256 value) external returns (bool);

    function receiveWithAuthorization(address from, address to, uint256 value, uint256 validAfter, uint256 validBefore, bytes32 nonce, bytes calldata signature)
        external;
}

/// @title FOR TESTS ONLY: a stand-in for the ERC-3009 deposit collector of x402 batch-settlement, written from that scheme's specification.
contract TestDepositCollector {
    address private immutable escrow;

    constructor(address escrow_) {
        escrow = escrow_;
    }

    /// The authorization's nonce is derived from the channel ID, so it can fund no other channel.
    function collect(address payer, address token, uint256 amount, bytes32 channelId, bytes calldata collectorData) external {
        require(msg.sender == escrow, "caller is not the escrow");
        (uint256 validAfter, uint256 validBefore, uint256 salt, bytes memory signature) = abi.decode(collectorData, (uint256, uint256, uint256, bytes));
        bytes32 nonce = keccak256(abi.encode(channelId, salt));
        IAuthorizedToken(token).receiveWithAuthorization(payer, address(this), amount, validAfter, validBefore, nonce, signature);
        require(IAuthorizedToken(token).transfer(escrow, amount), "transfer failed");
    }
}
