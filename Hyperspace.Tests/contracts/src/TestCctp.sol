// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

import "./TestToken.sol";

/// @title A stand-in for the three contracts that Circle's Bridge Kit calls: USDC, the kit's bridge and CCTP's message transmitter.
/// Tests install it at each address. It has its own message format and does not verify attestations.
contract TestCctp is TestToken("USD Coin", "2", "USDC") {
    struct Burn {
        uint256 amount;
        uint256 maxFee;
        uint256 fee;
        bytes32 mintRecipient;
        bytes32 destinationCaller;
        address burnToken;
        address feeRecipient;
        uint32 destinationDomain;
        uint32 minFinalityThreshold;
    }

    mapping(bytes32 => uint256) public usedNonces;

    function increaseAllowance(address spender, uint256 value) external returns (bool) {
        allowance[msg.sender][spender] += value;
        return true;
    }

    function bridgeWithPreapproval(Burn calldata burn) external {
        require(burn.maxFee < burn.amount, "Max fee must be less than amount");
        TestToken(burn.burnToken).transferFrom(msg.sender, address(this), burn.amount + burn.fee);
    }

    function receiveMessage(bytes calldata message, bytes calldata) external returns (bool) {
        (bytes32 nonce, TestToken token, address to, uint256 value) = abi.decode(message, (bytes32, TestToken, address, uint256));
        require(usedNonces[nonce]++ == 0, "Nonce already used");
        token.mint(to, value);
        return true;
    }
}
